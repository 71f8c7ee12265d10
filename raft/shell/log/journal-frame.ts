import { crc32 } from "node:zlib";
import { plainBytes, readUint53, sameBytes, UINT53_BYTES, viewOf, writeUint53 } from "./binary.ts";
import { HEAD_BYTES, HEAD_START_BYTES, headFormat } from "./log-head.ts";
import { HEAD_KEY, type LogOperation } from "./log-pack.ts";

const MAGIC = Uint8Array.of(0x73, 0x6b, 0x70, 0x6a);
const MAGIC_BYTES = 4;
/** Checksum of everything that follows it. */
const CRC_BYTES = 4;
/** Magic, checksum, length of the whole frame, sequence number. */
const HEADER_BYTES = MAGIC_BYTES + CRC_BYTES + 4 + UINT53_BYTES;
/** Value length + 1 (0 for a deletion), key length. */
const OPERATION_BYTES = 4 + 1;
/** Frames are padded to a multiple of this size. */
const ALIGNMENT_BYTES = 8;

/**
 * One write in the journal: its database operations, including the new head (the log store's description of itself).
 */
export interface JournalFrame {
  readonly sequence: number;
  readonly operations: readonly LogOperation[];
}

/** The writes in a journal that the database does not have yet. */
export interface JournalContent {
  /** In order, without gaps. */
  readonly frames: readonly JournalFrame[];
  /** A description of the damage after `frames`, or null. */
  readonly damage: string | null;
}

function sizeOf(operations: readonly LogOperation[]): number {
  let size = HEADER_BYTES + HEAD_BYTES;
  for (const operation of operations) {
    size += OPERATION_BYTES + operation.key.length;
    if (operation.type === "put") size += operation.value.length;
  }
  return Math.ceil(size / ALIGNMENT_BYTES) * ALIGNMENT_BYTES;
}

/** Number of bytes that {@link frameFormat} needs. */
export const FRAME_START_BYTES = HEADER_BYTES + HEAD_START_BYTES;

/** The format of the journal, read from the head in its first frame, which is one of the newest. */
export function frameFormat(journal: Uint8Array): number {
  return headFormat(journal.subarray(HEADER_BYTES));
}

/** Encodes a write. `head` is the encoded head with the same sequence number. */
export function encodeFrame(
  sequence: number,
  head: Uint8Array,
  operations: readonly LogOperation[],
): Uint8Array {
  const bytes = new Uint8Array(sizeOf(operations));
  const view = viewOf(bytes);
  bytes.set(MAGIC);
  view.setUint32(MAGIC_BYTES + CRC_BYTES, bytes.length);
  writeUint53(view, HEADER_BYTES - UINT53_BYTES, sequence);
  bytes.set(head, HEADER_BYTES);
  let at = HEADER_BYTES + HEAD_BYTES;
  for (const operation of operations) {
    const value = operation.type === "put" ? operation.value : undefined;
    view.setUint32(at, value ? value.length + 1 : 0);
    bytes[at + 4] = operation.key.length;
    bytes.set(operation.key, at + OPERATION_BYTES);
    at += OPERATION_BYTES + operation.key.length;
    if (value) bytes.set(value, at);
    at += value?.length ?? 0;
  }
  view.setUint32(MAGIC_BYTES, crc32(bytes.subarray(MAGIC_BYTES + CRC_BYTES)));
  return bytes;
}

/** Length and sequence number of the valid frame at `at`; undefined when there is none. */
function frameAt(
  bytes: Uint8Array,
  at: number,
): { readonly length: number; readonly sequence: number } | undefined {
  if (at + HEADER_BYTES + HEAD_BYTES > bytes.length) return undefined;
  const view = viewOf(bytes.subarray(at));
  if (!sameBytes(bytes.subarray(at, at + MAGIC_BYTES), MAGIC)) return undefined;
  const length = view.getUint32(MAGIC_BYTES + CRC_BYTES);
  if (length < HEADER_BYTES + HEAD_BYTES || at + length > bytes.length) return undefined;
  const body = bytes.subarray(at + MAGIC_BYTES + CRC_BYTES, at + length);
  if (crc32(body) !== view.getUint32(MAGIC_BYTES)) return undefined;
  const sequence = readUint53(view, HEADER_BYTES - UINT53_BYTES);
  return Number.isNaN(sequence) ? undefined : { length, sequence };
}

function operationsOf(frame: Uint8Array): readonly LogOperation[] {
  const view = viewOf(frame);
  const operations: LogOperation[] = [];
  let at = HEADER_BYTES + HEAD_BYTES;
  // The remaining bytes, at most eight, are padding: they cannot hold an operation with a key.
  while (at + OPERATION_BYTES < frame.length && frame[at + 4] !== 0) {
    const size = view.getUint32(at);
    const from = at + OPERATION_BYTES + (frame[at + 4] as number);
    const key = frame.slice(at + OPERATION_BYTES, from);
    at = from + Math.max(0, size - 1);
    if (size === 0) operations.push({ type: "del", key });
    else operations.push({ type: "put", key, value: frame.slice(from, at) });
  }
  const head = frame.slice(HEADER_BYTES, HEADER_BYTES + HEAD_BYTES);
  return [...operations, { type: "put", key: HEAD_KEY, value: head }];
}

/**
 * Reads a journal whose database has every write up to `stored`. The file is reused from its start, so older frames
 * follow the newest one. Each frame is synced before the next is written: only the newest can be torn, and that one
 * was never acknowledged. A gap that is followed by a newer frame, or a gap between `stored` and the first frame,
 * is damage.
 */
export function scanJournal(file: Uint8Array, stored: number): JournalContent {
  const bytes = plainBytes(file);
  const frames: JournalFrame[] = [];
  let next: number | undefined;
  let at = 0;
  for (;;) {
    const found = frameAt(bytes, at);
    if (!found || (next !== undefined && found.sequence !== next)) break;
    if (next === undefined && found.sequence > stored + 1) break;
    const { sequence, length } = found;
    if (sequence > stored)
      frames.push({ sequence, operations: operationsOf(bytes.subarray(at, at + length)) });
    next = sequence + 1;
    at += length;
  }
  const missing = Math.max(next ?? 0, stored + 1);
  const later = newestFrom(bytes, at);
  const damage =
    later >= missing
      ? `write ${missing} is missing in the journal, which goes on to write ${later}`
      : null;
  return { frames, damage };
}

/** The highest sequence number of all valid frames from `from` on; -1 without one. */
function newestFrom(bytes: Uint8Array, from: number): number {
  const file = Buffer.from(bytes.buffer, bytes.byteOffset, bytes.byteLength);
  let newest = -1;
  for (let at = file.indexOf(MAGIC, from); at >= 0; at = file.indexOf(MAGIC, at + 1))
    newest = Math.max(newest, frameAt(bytes, at)?.sequence ?? -1);
  return newest;
}
