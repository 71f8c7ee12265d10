import type { IncomingHttpHeaders } from "node:http";

const PLAIN_LOOPBACK = /^http:\/\/(?:localhost|127(?:\.\d+){3}|\[::1\])(?::\d+)?$/;

/**
 * The origin that the page must have, if the request's session has no origin from a one-time link. It must be HTTPS
 * (served here or by a proxy), unless it is a loopback address. So a page on plain HTTP under a DNS name that someone
 * has pointed to this machine does not count.
 */
export function ownOrigin({ host = "", origin = "" }: IncomingHttpHeaders): string {
  return `${PLAIN_LOOPBACK.test(origin) ? "http" : "https"}://${host}`;
}

/**
 * Why a request does not come from the page at `origin` or from the user's address bar; undefined when it may. A
 * foreign `Host` is a name that someone has pointed to this machine (DNS rebinding); a foreign `Origin` or
 * `Sec-Fetch-Site` is another page that uses this browser's session.
 */
export function foreign(
  method: string,
  headers: IncomingHttpHeaders,
  origin: string,
): string | undefined {
  if (headers.host !== origin.split("://")[1])
    return `this is ${origin}, not ${headers.host ?? ""}`;
  if (headers.origin !== undefined && headers.origin !== origin)
    return `cross-site request refused: this is ${origin}, not ${headers.origin}. A proxy has to pass on the header Host`;
  if (method !== "GET" && headers.origin === undefined) return "the request names no origin";
  return undefined;
}

/** Like `foreign`, for requests that only the page's scripts send. These never come from the address bar. */
export function foreignToPage(
  method: string,
  headers: IncomingHttpHeaders,
  origin: string,
): string | undefined {
  const site = headers["sec-fetch-site"];
  if (site !== undefined && site !== "same-origin") return "cross-site request refused";
  return foreign(method, headers, origin);
}

/** Like `foreignToPage`, for a WebSocket. Its method is GET, but it may change things, so it must name its origin. */
export function foreignToSocket(headers: IncomingHttpHeaders, origin: string): string | undefined {
  return foreignToPage("POST", headers, origin);
}

/** Headers of every answer: only this server's own scripts and styles run, and nobody can frame the page. */
export const SECURITY_HEADERS: Readonly<Record<string, string>> = {
  "Content-Security-Policy":
    "default-src 'none'; script-src 'self'; style-src 'self'; connect-src 'self'; img-src 'self'; " +
    "base-uri 'none'; form-action 'none'; frame-ancestors 'none'",
  "Cross-Origin-Opener-Policy": "same-origin",
  "Cross-Origin-Resource-Policy": "same-origin",
  "Referrer-Policy": "no-referrer",
  "X-Content-Type-Options": "nosniff",
  "Cache-Control": "no-store",
};
