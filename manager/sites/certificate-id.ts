import { X509Certificate } from "node:crypto";
import { fieldsOf, oid, TAG } from "../../lib/der.ts";

const AUTHORITY_KEY_ID = oid("2.5.29.35");
const EXTENSIONS_TAG = TAG.explicit + 3;

/** The ACME identifier of the first certificate in `chain` (RFC 9773 §4.1). Undefined if it has no authority key identifier. */
export function certificateId(chain: string): string | undefined {
  const { raw } = new X509Certificate(chain);
  const fields = fieldsOf(fieldsOf(raw)[0]?.whole ?? raw);
  // The serial number as encoded, including the leading zero that keeps it positive.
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
