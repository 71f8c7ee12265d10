import type { IncomingHttpHeaders } from "node:http";

const PLAIN_LOOPBACK = /^http:\/\/(?:localhost|127(?:\.\d+){3}|\[::1\])(?::\d+)?$/;

/**
 * The origin that the page must have, for a request that no link has announced. It has TLS, here or at a proxy, unless
 * it is on a loopback address. So a name that someone has pointed to this machine does not count.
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

/** The same for requests of the page's scripts, which no address bar sends. */
export function foreignToPage(
  method: string,
  headers: IncomingHttpHeaders,
  origin: string,
): string | undefined {
  const site = headers["sec-fetch-site"];
  if (site !== undefined && site !== "same-origin") return "cross-site request refused";
  return foreign(method, headers, origin);
}

/** The same for a page's WebSocket. It has the method GET and may change things, so its origin must be named. */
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
