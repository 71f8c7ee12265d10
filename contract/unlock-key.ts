/** Size of an unlock key, which decrypts the state of locked managers. */
export const UNLOCK_KEY_BYTES = 32;
const PREFIX = "SWMKEY-1-";
const TEXT = /^SWMKEY-1-([A-Za-z0-9+/]{43})=?$/;

/** Formats an unlock key for people: `SWMKEY-1-…`. */
export function unlockKeyText(key: Uint8Array): string {
  return PREFIX + Buffer.from(key).toString("base64").replaceAll("=", "");
}

/** Parses the output of {@link unlockKeyText}; undefined for any other text. */
export function parseUnlockKey(text: string): Uint8Array | undefined {
  const body = TEXT.exec(text)?.[1];
  return body === undefined ? undefined : Buffer.from(body, "base64");
}
