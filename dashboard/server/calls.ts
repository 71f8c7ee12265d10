/** Requests that the page may send to the engine: no more than its screens need, whatever its user may do. */
const READS: readonly RegExp[] = [
  /^\/(?:events|nodes|services|tasks)$/,
  /^\/services\/[^/]+$/,
  /^\/(?:services|tasks)\/[^/]+\/logs$/,
  /^\/skep\/v1\/(?:changes|health|managers|stats)$/,
  /^\/skep\/v1\/nodes\/(?:load|what-if)$/,
  /^\/skep\/v1\/networks\/usage$/,
  /^\/skep\/v1\/nodes\/[^/]+\/networks$/,
  /^\/skep\/v1\/services\/[^/]+\/history$/,
  /^\/skep\/v1\/tasks\/[^/]+\/why$/,
];

const CHANGES: readonly RegExp[] = [
  /^\/services\/[^/]+\/update$/,
  /^\/skep\/v1\/services\/[^/]+\/(?:continue|pause|abort)$/,
];

/** Whether the page may send this request; `path` is without its query, and still escaped. */
export function isOfPage(method: string, path: string): method is "GET" | "POST" {
  const known = method === "GET" ? READS : method === "POST" ? CHANGES : [];
  return known.some((pattern) => pattern.test(path)) && !/\/\.{1,2}(?:\/|$)/.test(path);
}
