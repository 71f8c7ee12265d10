import { assert } from "../../../lib/assert.ts";

export const UINT53_BYTES = 8;

/** Writes a non-negative safe integer as 8 bytes, big-endian, so that byte order equals numeric order. */
export function writeUint53(target: DataView, offset: number, value: number): void {
  assert(Number.isSafeInteger(value) && value >= 0, "a stored number is a safe integer");
  target.setUint32(offset, Math.floor(value / 2 ** 32));
  target.setUint32(offset + 4, value >>> 0);
}

/** Reads a number written by {@link writeUint53}; NaN when it exceeds 2^53, which is never written. */
export function readUint53(source: DataView, offset: number): number {
  const value = source.getUint32(offset) * 2 ** 32 + source.getUint32(offset + 4);
  return Number.isSafeInteger(value) ? value : Number.NaN;
}

export function viewOf(bytes: Uint8Array): DataView {
  return new DataView(bytes.buffer, bytes.byteOffset, bytes.byteLength);
}

export function sameBytes(a: Uint8Array, b: Uint8Array): boolean {
  return Buffer.compare(a, b) === 0;
}

/** `bytes` without Node's Buffer methods, whose `slice` does not copy. */
export function plainBytes(bytes: Uint8Array): Uint8Array {
  return new Uint8Array(bytes.buffer, bytes.byteOffset, bytes.byteLength);
}
