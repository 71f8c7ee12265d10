import { FIRST_FORMAT } from "../../../lib/file-format.ts";
import type { HardState, LogPoint } from "../../core/types.ts";
import { plainBytes, readUint53, sameBytes, UINT53_BYTES, viewOf, writeUint53 } from "./binary.ts";
import { CHAIN_BYTES, CHAIN_START, checksum, VERSION } from "./log-record.ts";
import { EMPTY_HARD_STATE } from "./log-store.ts";

/** A position in the hash chain: the last entry of a record and the record's chain value. */
export interface ChainPoint extends LogPoint {
  readonly chain: Uint8Array;
}

/**
 * A store's description of itself. It is written to the database with every batch, and then to a file, the anchor.
 * A database that is older than the anchor has lost acknowledged writes, even if it is consistent in itself.
 */
export interface LogHead {
  /** Number of writes so far. */
  readonly sequence: number;
  readonly boot: number;
  readonly hardState: HardState;
  /** The position before the first retained entry. */
  readonly base: ChainPoint;
  /** The position of the last entry. */
  readonly last: ChainPoint;
  /** Position of the snapshot, with the checksum of its description; zeros without one. */
  readonly snapshot: ChainPoint;
}

/** `skp` and the number of the format as a digit. */
const MAGIC = 0x736b7030;
const FORMAT_MAX = 9;
const POINT_BYTES = 2 * UINT53_BYTES + CHAIN_BYTES;
const BODY_BYTES = 4 + 5 * UINT53_BYTES + 3 * POINT_BYTES;

export const HEAD_BYTES = BODY_BYTES + CHAIN_BYTES;

const START: ChainPoint = Object.freeze({ index: 0, term: 0, chain: CHAIN_START });

export const EMPTY_HEAD: LogHead = Object.freeze({
  sequence: 0,
  boot: 0,
  hardState: EMPTY_HARD_STATE,
  base: START,
  last: START,
  snapshot: START,
});

/** Number of bytes that {@link headFormat} needs. */
export const HEAD_START_BYTES = 4;

/** The format of an encoded head, read from its first bytes; the first format where there is no head. */
export function headFormat(start: Uint8Array): number {
  if (start.length < HEAD_START_BYTES) return FIRST_FORMAT;
  const format = viewOf(start).getUint32(0) - MAGIC;
  return format > FIRST_FORMAT && format <= FORMAT_MAX ? format : FIRST_FORMAT;
}

/** Encodes a head as {@link HEAD_BYTES} bytes with a checksum. */
export function encodeHead(head: LogHead): Uint8Array {
  const bytes = new Uint8Array(HEAD_BYTES);
  const view = viewOf(bytes);
  view.setUint32(0, MAGIC + VERSION);
  const { term, vote, commit } = head.hardState;
  let at = 4;
  for (const number of [head.sequence, head.boot, term, vote, commit]) {
    writeUint53(view, at, number);
    at += UINT53_BYTES;
  }
  for (const point of [head.base, head.last, head.snapshot]) {
    writeUint53(view, at, point.index);
    writeUint53(view, at + UINT53_BYTES, point.term);
    bytes.set(point.chain, at + 2 * UINT53_BYTES);
    at += POINT_BYTES;
  }
  bytes.set(checksum(bytes.subarray(0, BODY_BYTES)), BODY_BYTES);
  return bytes;
}

/** Decodes a head; undefined when the bytes are not a head or are damaged. */
export function decodeHead(stored: Uint8Array): LogHead | undefined {
  const bytes = plainBytes(stored);
  if (bytes.length < HEAD_BYTES) return undefined;
  const view = viewOf(bytes);
  const expected = bytes.subarray(BODY_BYTES, HEAD_BYTES);
  if (view.getUint32(0) !== MAGIC + VERSION) return undefined;
  if (!sameBytes(checksum(bytes.subarray(0, BODY_BYTES)), expected)) return undefined;
  const number = (i: number): number => readUint53(view, 4 + i * UINT53_BYTES);
  const point = (i: number): ChainPoint => {
    const at = 4 + 5 * UINT53_BYTES + i * POINT_BYTES;
    return {
      index: readUint53(view, at),
      term: readUint53(view, at + UINT53_BYTES),
      chain: bytes.slice(at + 2 * UINT53_BYTES, at + POINT_BYTES),
    };
  };
  return {
    sequence: number(0),
    boot: number(1),
    hardState: { term: number(2), vote: number(3), commit: number(4) },
    base: point(0),
    last: point(1),
    snapshot: point(2),
  };
}
