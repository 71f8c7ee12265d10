import { createHash, createPrivateKey, type KeyObject, type X509Certificate } from "node:crypto";
import { assert } from "../lib/assert.ts";
import { element, fieldsOf, issuerNamesOf, oid, pem, sequence, TAG, time } from "../lib/der.ts";
import { invalid, messageOf } from "../lib/errors.ts";
import type { Random } from "../lib/random.ts";
import { algorithmFor, signed } from "./signature.ts";

export const SIGNATURE_HASH = "SHA-256";

const EC_CURVES: readonly string[] = ["prime256v1", "secp384r1", "secp521r1"];
const RSA_BITS_MIN = 2048;
const SERIAL_BYTES = 16;

const VERSION_3 = element(TAG.explicit, element(TAG.integer, Uint8Array.of(2)));
const CRITICAL = element(TAG.boolean, Uint8Array.of(0xff));
/** The tag number of `extensions` in a certificate. */
const EXTENSIONS = 3;

/** Whether the cluster accepts the kind and strength of a public or private key. */
export function isKeyAccepted(key: KeyObject): boolean {
  const { namedCurve = "", modulusLength = 0 } = key.asymmetricKeyDetails ?? {};
  if (key.asymmetricKeyType === "ec") return EC_CURVES.includes(namedCurve);
  return key.asymmetricKeyType === "rsa" && modulusLength >= RSA_BITS_MIN;
}

/** Parses a private key in PEM, PKCS#8 or traditional. Throws `invalid` when it is malformed. */
export function parseKey(text: string): KeyObject {
  try {
    return createPrivateKey(text);
  } catch (error) {
    // The parser's message describes only the format error, never key bytes.
    throw invalid(`the private key is unreadable: ${messageOf(error)}`);
  }
}

/** Parses a CA's key. Throws `invalid` when its kind or strength is not accepted. */
export function parseCaKey(text: string): KeyObject {
  const key = parseKey(text);
  if (isKeyAccepted(key)) return key;
  throw invalid("the CA key must be ECDSA on P-256, P-384 or P-521, or RSA of 2048 bits or more");
}

/** A random serial number: 127 bits, positive, hexadecimal (RFC 5280 §4.1.2.2). */
export function newSerial(random: Random): string {
  const bytes = Buffer.from(random.bytes(SERIAL_BYTES));
  bytes[0] = ((bytes[0] ?? 0) & 0x7f) | 0x40;
  return bytes.toString("hex");
}

export function extension(id: string, value: Buffer, isCritical = false): Buffer {
  return sequence(oid(id), ...(isCritical ? [CRITICAL] : []), element(TAG.octets, value));
}

/** The SHA-1 of a key's bits, by which certificates refer to it (RFC 5280 §4.2.1.2). */
function keyId(publicKey: Buffer): Buffer {
  const [_algorithm, key] = fieldsOf(publicKey);
  assert(key, "a key that OpenSSL has read has its bits");
  return createHash("sha1").update(key.content.subarray(1)).digest();
}

/**
 * The key identifier that `ca` states, or else the SHA-1 of its key. The stated one need not be the SHA-1, and OpenSSL
 * accepts only the stated one.
 */
function caKeyId(ca: X509Certificate): Buffer {
  const body = fieldsOf(fieldsOf(ca.raw)[0]?.whole ?? ca.raw);
  const list = body.find(({ tag }) => tag === TAG.explicit + EXTENSIONS)?.content ?? sequence();
  const extensions = fieldsOf(list).map(({ whole }) => fieldsOf(whole));
  const value = extensions.find(([id]) => id?.whole.equals(oid("2.5.29.14")))?.at(-1);
  const stated = value && fieldsOf(sequence(value.content))[0]?.content;
  return stated ?? keyId(issuerNamesOf(ca).publicKey);
}

export function subjectKeyId(keyOrCa: Buffer | X509Certificate): Buffer {
  const id = Buffer.isBuffer(keyOrCa) ? keyId(keyOrCa) : caKeyId(keyOrCa);
  return extension("2.5.29.14", element(TAG.octets, id));
}

export function issuerKeyId(ca: X509Certificate): Buffer {
  return extension("2.5.29.35", sequence(element(TAG.implicit, caKeyId(ca))));
}

/** What a certificate says about its subject. All buffers are DER. */
export interface CertificateContent {
  readonly name: Buffer;
  readonly publicKey: Buffer;
  readonly notBeforeMs: number;
  readonly notAfterMs: number;
  readonly extensions: readonly Buffer[];
}

/** Returns the certificate as normalized PEM. */
export async function signCertificate(
  content: CertificateContent,
  issuer: { readonly name: Buffer; readonly key: KeyObject },
  random: Random,
): Promise<string> {
  const body = sequence(
    VERSION_3,
    element(TAG.integer, Buffer.from(newSerial(random), "hex")),
    algorithmFor(issuer.key),
    issuer.name,
    sequence(time(content.notBeforeMs), time(content.notAfterMs)),
    content.name,
    content.publicKey,
    element(TAG.explicit + EXTENSIONS, sequence(...content.extensions)),
  );
  return pem("CERTIFICATE", await signed(body, issuer.key));
}
