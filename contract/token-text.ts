/**
 * Tokens and invitations as people copy them: `skep_SECRET`, or `skep_SECRET.PIN.ADDRESSES` while the managers' port
 * for token logins is open.
 */
import { invalid } from "../lib/errors.ts";
import { DASHBOARD_PATH } from "./api/extensions.ts";

/** Addresses that a token carries at most. */
const ADDRESSES_MAX = 16;
/** Addresses that a message names: several, because a manager may be down. */
const ADDRESSES_NAMED = 3;
const FORM = /^(skep_[\da-f]{64})(?:\.([\da-f]{64}|)\.([\w-]{1,8192}))?$/;
const ADDRESS = /^(?:\[[\da-f:.]+\]|[\w.-]+):\d{1,5}$/i;

export interface TokenText {
  readonly secret: string;
  /** SHA-256 of the port's root certificate (DER), hexadecimal. Empty = the CAs that the client trusts anyway. */
  readonly pin: string;
  /** `host:port` each. */
  readonly addresses: readonly string[];
}

/** One word that needs no quotes in a shell. */
export function tokenText({ secret, pin, addresses }: TokenText): string {
  if (addresses.length === 0) return secret;
  const list = JSON.stringify(addresses.slice(0, ADDRESSES_MAX));
  return `${secret}.${pin}.${Buffer.from(list).toString("base64url")}`;
}

/** The part of a token that authenticates. */
export function secretOf(text: string): string {
  return text.split(".", 1)[0] ?? "";
}

/** The pin in any token; empty if it has none. */
export function pinOf(text: string): string {
  return FORM.exec(text)?.[2] ?? "";
}

/** Where the holder of a token opens the dashboard, as words for a sentence. */
export function dashboardOf(text: string): string {
  const named = parseTokenText(text).addresses.slice(0, ADDRESSES_NAMED);
  const urls = named.map((address) => `https://${address}${DASHBOARD_PATH}`);
  return urls.length > 0 ? `the dashboard at ${urls.join(" or ")}` : "the dashboard";
}

/** Ignores white space, which mail programs add. Throws `invalid`, without quoting the text. */
export function parseTokenText(text: string): TokenText {
  const [, secret, pin = "", list] = FORM.exec(text.replaceAll(/\s/g, "")) ?? [];
  try {
    // Browsers have no Buffer.
    const addresses = list
      ? (JSON.parse(atob(list.replaceAll("-", "+").replaceAll("_", "/"))) as string[])
      : [];
    if (secret && addresses.length <= ADDRESSES_MAX && addresses.every((one) => ADDRESS.test(one)))
      return { secret, pin, addresses };
  } catch {
    // Reported below.
  }
  throw invalid(
    'this is not a complete invitation or token: copy the whole word that begins with "skep_"',
  );
}
