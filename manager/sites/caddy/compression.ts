/** Compresses what a site sends. */

/** An event stream is not among them: its events would wait in the compressor. */
const TYPES = [
  ...["html", "css", "plain", "javascript", "xml", "csv", "markdown"].map((one) => `text/${one}`),
  ...["json", "javascript", "xml", "wasm"].map((one) => `application/${one}`),
  ...["ld+json", "manifest+json", "xhtml+xml", "rss+xml", "atom+xml"].map(
    (one) => `application/${one}`,
  ),
  "image/svg+xml",
];

/** Whatever the type, Caddy's compressor holds the headers back until the body begins. These clients wait for them. */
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
