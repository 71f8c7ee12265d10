/** Bytes being read or written, and the current position. */
export interface Cursor {
  readonly bytes: Uint8Array;
  at: number;
}

/** The continuation flag of a varint's byte, which is also the weight of the next byte. */
const MORE = 128;

/** A varint of ten bytes holds 64 bits. */
const VARINT_BYTES_MAX = 10;

export function varintBytes(value: number): number {
  let count = 1;
  for (let rest = value; rest >= MORE; rest = Math.floor(rest / MORE)) count++;
  return count;
}

/** Appends a non-negative safe integer in the base-128 form of Protocol Buffers. */
export function writeVarint(sink: Cursor, value: number): void {
  let rest = value;
  while (rest >= MORE) {
    sink.bytes[sink.at++] = (rest % MORE) + MORE;
    rest = Math.floor(rest / MORE);
  }
  sink.bytes[sink.at++] = rest;
}

/** Reads a varint; values beyond 2^53 are rounded. Throws when the bytes end early or the varint has no end. */
export function readVarint(source: Cursor): number {
  const { bytes } = source;
  let value = 0;
  let weight = 1;
  for (let i = 0; i < VARINT_BYTES_MAX; i++) {
    const byte = bytes[source.at++];
    if (byte === undefined) throw new Error("a message from a peer is cut off");
    if (byte < MORE) return value + byte * weight;
    value += (byte - MORE) * weight;
    weight *= MORE;
  }
  throw new Error("a number from a peer has no end");
}

/** Reads a length and returns the end of the data that it covers. Throws when that is beyond `end`. */
export function readEnd(source: Cursor, end: number): number {
  const length = readVarint(source);
  const stop = source.at + length;
  if (stop > end) throw new Error("a message from a peer is cut off");
  return stop;
}
