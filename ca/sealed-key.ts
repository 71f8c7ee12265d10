import { createPrivateKey } from "node:crypto";
import { FIRST_FORMAT, textFormat } from "../lib/file-format.ts";
import { unlockKeyText } from "../contract/unlock-key.ts";

/** Format of the key file when the key is encrypted; in clear it has the first format. */
export const SEALED_KEY_FORMAT = 2;
/** PEM parsers skip this line. */
const HEAD = `skep node key ${SEALED_KEY_FORMAT}\n`;
const PKCS8 = { type: "pkcs8", format: "pem" } as const;

/** Whether the text of a key file needs an unlock key. */
export function isSealed(text: string): boolean {
  return textFormat(Buffer.from(text)) !== FIRST_FORMAT;
}

/**
 * The text of a key file for `key` (PKCS#8 in PEM). With an unlock key it is encrypted PKCS#8, with the unlock key
 * in its printed form as passphrase, so that other programs can open it too. With null it is stored unchanged.
 */
export function sealKey(key: string, unlockKey: Uint8Array | null): string {
  if (unlockKey === null) return key;
  const passphrase = unlockKeyText(unlockKey);
  const sealed = createPrivateKey(key).export({ ...PKCS8, cipher: "aes-256-cbc", passphrase });
  return `${HEAD}${sealed.toString()}`;
}

/** The key in the text of a key file, as given to {@link sealKey}; null when `unlockKey` does not open it. */
export function unsealKey(text: string, unlockKey: Uint8Array | null): string | null {
  if (!isSealed(text)) return text;
  if (unlockKey === null) return null;
  try {
    const passphrase = unlockKeyText(unlockKey);
    return createPrivateKey({ key: text, passphrase }).export(PKCS8).toString();
  } catch {
    // Encrypted with another unlock key, or damaged: the node needs a new key either way.
    return null;
  }
}

/** Whether the text of a key file is encrypted with `unlockKey`, or in clear with null. */
export function isSealedBy(text: string, unlockKey: Uint8Array | null): boolean {
  if (unlockKey === null) return !isSealed(text);
  return isSealed(text) && unsealKey(text, unlockKey) !== null;
}
