import { X509Certificate } from "node:crypto";
import { fieldsOf, oid, TAG } from "../../lib/der.ts";

const AUTHORITY_KEY_ID = oid("2.5.29.35");
const EXTENSIONS_TAG = TAG.explicit + 3;

/** How an ACME server knows the first certificate of `chain` (RFC 9773 §4.1). Undefined if that does not name its issuer's key. */
export function certificateId(chain: string): string | undefined {
  const { raw } = new X509Certificate(chain);
  const fields = fieldsOf(fieldsOf(raw)[0]?.whole ?? raw);
  // As encoded, with the zero that keeps it positive.
  const serial = fields.find(({ tag }) => tag === TAG.integer);
  const extensions = fields.find(({ tag }) => tag === EXTENSIONS_TAG);
  const value = (extensions ? fieldsOf(extensions.content) : [])
    .map(({ whole }) => fieldsOf(whole))
    .find(([id]) => id?.whole.equals(AUTHORITY_KEY_ID))
    ?.at(-1);
  const keyId = value && fieldsOf(value.content).find(({ tag }) => tag === TAG.implicit);
  if (!keyId || !serial) return undefined;
  return `${keyId.content.toString("base64url")}.${serial.content.toString("base64url")}`;
}
