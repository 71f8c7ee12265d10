import type { Receiver } from "../proto/generated.ts";

/** Where the requests to a receiver of notifications (a webhook) go. The URL is a secret. */
export function targetOf({ spec, url }: Receiver): { url: string; caCert: string } {
  return { url: spec?.teamUrl || url, caCert: spec?.caCert ?? "" };
}

/** Whether `url` has the scheme, host and port of one of `addresses`, and lies at or below its path. */
export function isAllowed(url: string, addresses: readonly string[]): boolean {
  if (!URL.canParse(url)) return false;
  const { origin, pathname } = new URL(url);
  // Parsing has resolved `..`, but some servers find more after decoding, or before a semicolon. Then no path is trusted.
  const path = /%2f|%5c|%25|%3b|;/i.test(pathname) ? "" : pathname;
  return addresses.some((address) => `${origin}${path}/`.startsWith(address));
}
