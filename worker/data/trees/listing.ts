/** Lists of files, as they are stored and sent: lines of JSON, compressed by gzip, whose checksum reveals damage. */
import { pipeline, Readable } from "node:stream";
import { createGunzip, createGzip } from "node:zlib";
import type { ByteReader } from "../../../lib/byte-reader.ts";
import { CHUNK_BYTES } from "../../../lib/chunks.ts";
import { invalid, SwarmError } from "../../../lib/errors.ts";
import { activityOf } from "../activity.ts";
import { chunksIn, writeFile } from "../backup-disk.ts";

/** Lists are held in memory, at about 1 kB for each entry. */
const ENTRIES_MAX = 1_000_000;
/** The system's limit of 4,096 bytes must leave room for the backup directory. */
const PATH_BYTES_MAX = 3_000;
/** Of all paths of a list together. */
const PATHS_BYTES_MAX = 200_000_000;
const LINE_CHARS_MAX = 32 << 10;
const LINES_AT_ONCE = 1_000;
const LENGTH_BYTES = 4;
const CALLS_AT_ONCE = 32;
/** An empty name, `.` or `..`, or a character that is not a byte. */
const WRONG_PATH = /(?:^|\/)\.{0,2}(?:\/|$)|[\u0100-\uffff]/;

export interface Entry {
  /** Relative, and empty for the root. Each character is one byte, since names need not be UTF-8. */
  readonly path: string;
  /** As `find` prints it: `d`, `f`, `l`, `p`, `b` or `c`. */
  readonly type: string;
  readonly size: number;
  /** Without holes, so at most `size`. */
  readonly usedBytes: number;
  readonly mtime: string;
  /** Equal for hard links of one file, and otherwise empty. */
  readonly group: string;
  /** While it is the same, so are content and metadata. Empty if that cannot be told. */
  readonly stamp: string;
  /** In a stored set: the checksum of content and metadata. */
  readonly sum?: string | undefined;
}

export const isDirectory = ({ type }: Pick<Entry, "type">): boolean => type === "d";

export const parentOf = (path: string): string => path.slice(0, Math.max(0, path.lastIndexOf("/")));

export function pathIn(root: string, path: string): Buffer {
  return Buffer.concat([Buffer.from(`${root}/`), Buffer.from(path, "latin1")]);
}

export function nameOf(path: string): string {
  return JSON.stringify(Buffer.from(path || ".", "latin1").toString());
}

/** Whether two files look alike. That proves nothing about their content. */
export function looksSame(a: Entry, b: Entry): boolean {
  return a.type === b.type && a.mtime === b.mtime && (a.type !== "f" || a.size === b.size);
}

/** Throws `unimplemented` if one more entry is too much for an incremental set. */
export function mustFit(count: number, path: string, pathsBytes: number): void {
  if (count >= ENTRIES_MAX)
    throw new SwarmError("unimplemented", `the volume has more than ${ENTRIES_MAX} files`);
  if (path.length > PATH_BYTES_MAX)
    throw new SwarmError("unimplemented", `a path is longer than ${PATH_BYTES_MAX} bytes`);
  if (pathsBytes > PATHS_BYTES_MAX)
    throw new SwarmError(
      "unimplemented",
      `the paths have more than ${PATHS_BYTES_MAX} bytes in all`,
    );
}

/** Invariant: each path occurs once, after its parent, which is a directory. So none leads out, or through a link. */
export function mustBeTree(entries: readonly Entry[]): void {
  const types = new Map<string, string>();
  for (const { path, type, size, usedBytes } of entries) {
    const isPlaced =
      types.size === 0
        ? path === "" && type === "d"
        : !WRONG_PATH.test(path) && !path.includes("\0") && types.get(parentOf(path)) === "d";
    if (!isPlaced || types.has(path) || !(size >= usedBytes && usedBytes >= 0))
      throw invalid(`the list of files is wrong at ${nameOf(path)}`);
    types.set(path, type);
  }
  if (types.size === 0) throw invalid("the list of files is empty");
}

function encoded(values: Iterable<unknown>): AsyncIterable<Buffer> {
  function* batches(): Iterable<string> {
    let lines: string[] = [];
    for (const value of values) {
      if (lines.push(`${JSON.stringify(value)}\n`) < LINES_AT_ONCE) continue;
      yield lines.join("");
      lines = [];
    }
    yield lines.join("");
  }
  return pipeline(Readable.from(batches()), createGzip({ level: 1 }), () => {});
}

async function decoded<T>(
  chunks: AsyncIterable<Uint8Array>,
  onValue?: (value: T) => void,
): Promise<T[]> {
  const values: T[] = [];
  const text = pipeline(Readable.from(chunks), createGunzip({ chunkSize: CHUNK_BYTES }), () => {});
  let rest = "";
  for await (const chunk of text.setEncoding("utf8") as AsyncIterable<string>) {
    const lines = (rest + chunk).split("\n");
    rest = lines.pop() ?? "";
    for (const line of lines) {
      const value = JSON.parse(line) as T;
      onValue?.(value);
      values.push(value);
    }
    if (rest.length > LINE_CHARS_MAX || values.length > ENTRIES_MAX)
      throw invalid("the list of files is too long");
  }
  return values;
}

export function writeList(path: string, values: Iterable<unknown>): Promise<void> {
  return writeFile(path, encoded(values), { mode: 0o600 });
}

export function readList<T>(path: string): Promise<readonly T[]> {
  return decoded(chunksIn(path));
}

/** A list for a connection that carries more afterwards: parts with their lengths, and then an empty one. */
export async function* framed(values: Iterable<unknown>): AsyncIterable<Uint8Array> {
  for await (const chunk of encoded(values))
    for (let at = 0; at < chunk.length; at += CHUNK_BYTES / 2) {
      const part = chunk.subarray(at, at + CHUNK_BYTES / 2);
      const length = Buffer.alloc(LENGTH_BYTES);
      length.writeUInt32BE(part.length);
      yield Buffer.concat([length, part]);
    }
  yield Buffer.alloc(LENGTH_BYTES);
}

export function unframed<T>(
  reader: ByteReader,
  onValue?: (value: T) => void,
): Promise<readonly T[]> {
  async function* parts(): AsyncIterable<Uint8Array> {
    for (;;) {
      const header = await reader.take(LENGTH_BYTES);
      const length = header.length === LENGTH_BYTES ? header.readUInt32BE() : Infinity;
      if (length > CHUNK_BYTES) throw new SwarmError("aborted", "the list of files was cut off");
      if (length === 0) return;
      yield await reader.take(length);
    }
  }
  return decoded(parts(), onValue);
}

/** What follows the lists. If the connection fails, the signal of the work ends the program that reads this. */
export function restOf(reader: ByteReader): Readable {
  return Readable.from(reader.rest(), { objectMode: false }).on("error", () => {});
}

/** Names for tar and rsync. With `./` in front, none is taken for an option or a comment. */
export function namesOf(paths: readonly string[]): Buffer {
  return Buffer.from(paths.map((path) => `./${path}\0`).join(""), "latin1");
}

/** Runs a short call on the file system for each item, a few at a time. */
export async function inBatches<T>(
  items: readonly T[],
  call: (item: T) => Promise<unknown>,
  signal: AbortSignal,
): Promise<void> {
  for (let at = 0; at < items.length; at += CALLS_AT_ONCE) {
    const results = await Promise.allSettled(items.slice(at, at + CALLS_AT_ONCE).map(call));
    for (const result of results) if (result.status === "rejected") throw result.reason;
    activityOf(signal)?.step();
    signal.throwIfAborted();
  }
}
