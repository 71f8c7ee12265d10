/** The part of DER (X.690) that certificates and their requests need. Signatures and keys are left to OpenSSL. */
import type { X509Certificate } from "node:crypto";
import { assert } from "./assert.ts";

/** Identifier octets. */
export const TAG = {
  boolean: 0x01,
  integer: 0x02,
  bits: 0x03,
  octets: 0x04,
  null: 0x05,
  oid: 0x06,
  utf8: 0x0c,
  printable: 0x13,
  utcTime: 0x17,
  generalizedTime: 0x18,
  sequence: 0x30,
  set: 0x31,
  /** Base tags of context-specific elements, primitive and constructed; add the element's number. */
  implicit: 0x80,
  explicit: 0xa0,
} as const;

/** Lengths take at most this many octets, which is enough for 64 KiB. */
const LENGTH_OCTETS_MAX = 2;
/** The first year that is written with four digits (RFC 5280 §4.1.2.5). */
const GENERALIZED_FROM_YEAR = 2050;

export interface Element {
  readonly tag: number;
  readonly content: Buffer;
  /** The element including its tag and length. */
  readonly whole: Buffer;
}

/** Encodes an element of less than 64 KiB. */
export function element(tag: number, ...parts: readonly Uint8Array[]): Buffer {
  const size = parts.reduce((sum, { length }) => sum + length, 0);
  const length = size < 0x80 ? [size] : size < 0x100 ? [0x81, size] : [0x82, size >> 8, size & 255];
  return Buffer.concat([Uint8Array.of(tag, ...length), ...parts]);
}

export function sequence(...parts: readonly Uint8Array[]): Buffer {
  return element(TAG.sequence, ...parts);
}

/** A BIT STRING of whole octets. */
export function bits(octets: Uint8Array): Buffer {
  return element(TAG.bits, Uint8Array.of(0), octets);
}

/** An OBJECT IDENTIFIER, given as `2.5.4.3`. */
export function oid(text: string): Buffer {
  const [first = 0, second = 0, ...rest] = text.split(".").map(Number);
  const octets = [first * 40 + second, ...rest].flatMap((arc) => {
    const digits = [arc & 0x7f];
    for (let left = arc >> 7; left > 0; left >>= 7) digits.unshift(0x80 | (left & 0x7f));
    return digits;
  });
  return element(TAG.oid, Uint8Array.from(octets));
}

/** A time of a certificate, rounded down to a second. */
export function time(ms: number): Buffer {
  const date = new Date(ms);
  const digits = `${date.toISOString().slice(0, 19).replace(/\D/g, "")}Z`;
  return date.getUTCFullYear() < GENERALIZED_FROM_YEAR
    ? element(TAG.utcTime, Buffer.from(digits.slice(2)))
    : element(TAG.generalizedTime, Buffer.from(digits));
}

/** The consecutive elements in `bytes`. Throws unless they fill it exactly. */
function elementsIn(bytes: Buffer): readonly Element[] {
  const found: Element[] = [];
  for (let at = 0; at < bytes.length;) {
    const first = bytes.readUInt8(at + 1);
    const octets = first < 0x80 ? 0 : first - 0x80;
    if (first === 0x80 || octets > LENGTH_OCTETS_MAX) throw new Error("a length is not supported");
    const from = at + 2 + octets;
    const end = from + (octets === 0 ? first : bytes.readUIntBE(at + 2, octets));
    if (end > bytes.length) throw new Error("an element is cut short");
    const tag = bytes.readUInt8(at);
    found.push({ tag, content: bytes.subarray(from, end), whole: bytes.subarray(at, end) });
    at = end;
  }
  return found;
}

/** The elements of the one SEQUENCE in `bytes`. Throws for anything else. */
export function fieldsOf(bytes: Buffer): readonly Element[] {
  const [only, more] = elementsIn(bytes);
  if (only?.tag !== TAG.sequence || more) throw new Error("a sequence was expected");
  return elementsIn(only.content);
}

/** `der` as PEM, in lines of 64 characters that each end with a line feed. */
export function pem(label: string, der: Buffer): string {
  const lines = der.toString("base64").replace(/.{1,64}/g, "$&\n");
  return `-----BEGIN ${label}-----\n${lines}-----END ${label}-----\n`;
}

/** How a CA is named in the certificates that it signs. */
export interface IssuerNames {
  /** Its subject, DER. */
  readonly name: Buffer;
  /** SPKI, DER. */
  readonly publicKey: Buffer;
}

/** The subject and key of `ca`, byte for byte as in its certificate. */
export function issuerNamesOf(ca: X509Certificate): IssuerNames {
  const [body] = fieldsOf(ca.raw);
  const fields = fieldsOf(body?.whole ?? ca.raw).filter(({ tag }) => tag === TAG.sequence);
  const [_algorithm, _issuer, _validity, subject, key] = fields;
  assert(subject && key, "a certificate that OpenSSL has read has a subject and a key");
  return { name: subject.whole, publicKey: key.whole };
}
