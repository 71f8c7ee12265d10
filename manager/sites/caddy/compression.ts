/** Compresses what a site sends. */

/** The content types that are compressed. Event streams are left out, because their events would wait in the compressor. */
const TYPES = [
  ...["html", "css", "plain", "javascript", "xml", "csv", "markdown"].map((one) => `text/${one}`),
  ...["json", "javascript", "xml", "wasm"].map((one) => `application/${one}`),
  ...["ld+json", "manifest+json", "xhtml+xml", "rss+xml", "atom+xml"].map(
    (one) => `application/${one}`,
  ),
  "image/svg+xml",
];

/**
 * Matchers for streaming requests, which skip compression. For any content type, Caddy's compressor delays the headers
 * until the body begins, and these clients wait for the headers.
 */
const STREAMS = [
  { header: { Accept: ["*text/event-stream*"] } },
  { header: { "Content-Type": ["application/grpc*"] } },
];

export const COMPRESSION_ROUTE: object = {
  match: [{ not: STREAMS }],
  handle: [
    {
      handler: "encode",
      encodings: { zstd: {}, gzip: {} },
      prefer: ["zstd", "gzip"],
      match: { headers: { "Content-Type": TYPES.map((type) => `${type}*`) } },
    },
  ],
};
