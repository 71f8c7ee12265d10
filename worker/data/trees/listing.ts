/** Lists of files, as they are stored and sent: lines of JSON, compressed by gzip, whose checksum reveals damage. */
import { pipeline, Readable } from "node:stream";
import { createGunzip, createGzip } from "node:zlib";
import { pathText, quotedPath } from "../../../lib/byte-paths.ts";
import type { ByteReader } from "../../../lib/byte-reader.ts";
import { CHUNK_BYTES } from "../../../lib/chunks.ts";
import { invalid, SwarmError } from "../../../lib/errors.ts";
import { activityOf } from "../activity.ts";
import { chunksIn, writeChunks } from "../backup-disk.ts";
import { Ancestors, precedes, sortByPath, sortKey, type Placed } from "./path-order.ts";
import {
  batchesOf,
  firstIn,
  lineOf,
  mapped,
  picked,
  type List,
  type Sequence,
  type Spool,
  type Spooled,
} from "./spool.ts";

/** rsync and tar take about 100 bytes of memory for each entry, and a node of 0.6.0 reads no longer list. */
const ENTRIES_MAX = 1_000_000;
/** The system's limit of 4,096 bytes must leave room for the backup directory. */
const PATH_BYTES_MAX = 3_000;
/** The limit for all paths of a list together. */
const PATHS_BYTES_MAX = 200_000_000;
const LINE_CHARS_MAX = 32 << 10;
const LINES_AT_ONCE = 250;
/** How much of a list is decompressed in one step. */
const TEXT_BYTES = 64 << 10;
export const NAMES_AT_ONCE = 1_000;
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
  /**
   * A change key, made of boot, device, inode and ctime. While it is the same, so are content and metadata. Empty if a
   * change could go unnoticed.
   */
  readonly stamp: string;
  /** In a stored backup: the checksum of content and metadata. */
  readonly sum?: string | undefined;
}

export interface Offered {
  readonly entry: Entry;
  /** The entry's index in the sender's list, which may be in any order. The backup node requests a file by this number. */
  readonly position: number;
}

export interface Listing extends List<Offered> {
  readonly length: number;
  /** The number of entries without a stamp. */
  readonly unstamped: number;
  /** Whether the sender answers {@link SUMS_REQUEST}. */
  readonly offersSums: boolean;
}

/**
 * A sender that answers {@link SUMS_REQUEST} adds this to the first entry of its list. Nodes of 0.6.0 neither offer nor
 * request checksums.
 */
const SUMS_OFFER = { offersSums: true } as const;
/**
 * The backup node may send a list with only this value before it requests files. The sender then answers with the
 * checksums of small files.
 */
export const SUMS_REQUEST = "sums";

type Lines = AsyncIterable<readonly string[]>;

/** A list as blocks of whole JSON lines. */
interface Encoded {
  readonly texts: AsyncIterable<string>;
}

export const isDirectory = ({ type }: Pick<Entry, "type">): boolean => type === "d";

export function pathIn(root: string, path: string): Buffer {
  return Buffer.concat([Buffer.from(`${root}/`), Buffer.from(path, "latin1")]);
}

/** The path of an entry, quoted for a message. */
export function nameOf(path: string): string {
  return quotedPath(pathText(Buffer.from(path || ".", "latin1")));
}

/** Whether two files have the same type, mtime and size. That proves nothing about their content. */
export function looksSame(a: Entry, b: Entry): boolean {
  return a.type === b.type && a.mtime === b.mtime && (a.type !== "f" || a.size === b.size);
}

/** Throws `unimplemented` if one more entry is too much for an incremental backup. */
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

/**
 * Returns a test to call for each entry of a list in turn. If all pass, the list is sorted, and each path occurs once,
 * after its parent directory. So no path leads out of the root, or through a symlink.
 */
function treeTest(): (entry: Entry) => boolean {
  const ancestors = new Ancestors();
  let last: string | undefined;
  return ({ path, type, size, usedBytes, group }) => {
    const isPlaced =
      last === undefined
        ? path === "" && type === "d"
        : !WRONG_PATH.test(path) &&
          !path.includes("\0") &&
          precedes(last, path) &&
          ancestors.reach(path);
    if (type === "d") ancestors.enter(path);
    last = path;
    return isPlaced && size >= usedBytes && usedBytes >= 0 && (type !== "d" || group === "");
  };
}

/** Throws `invalid` unless the list has entries, and all pass the {@link treeTest}. */
export async function mustBeTree(sorted: List<Entry>): Promise<void> {
  const fits = treeTest();
  let isEmpty = true;
  for await (const entry of sorted) {
    if (!fits(entry)) throw invalid(`the list of files is wrong at ${nameOf(entry.path)}`);
    isEmpty = false;
  }
  if (isEmpty) throw invalid("the list of files is empty");
}

function encoded(values: Sequence<unknown> | Encoded): AsyncIterable<Buffer> {
  const texts =
    "texts" in values
      ? values.texts
      : mapped(batchesOf(values, LINES_AT_ONCE), (batch) => batch.map(lineOf).join(""));
  return pipeline(Readable.from(texts, { highWaterMark: 1 }), createGzip({ level: 1 }), () => {});
}

/** The lines of a compressed list, without their ends, some at a time. */
async function* linesOf(chunks: AsyncIterable<Uint8Array>): Lines {
  const input = Readable.from(chunks, { highWaterMark: 1 });
  const text = pipeline(input, createGunzip({ chunkSize: TEXT_BYTES }), () => {});
  let [rest, count] = ["", 0];
  for await (const chunk of text.setEncoding("utf8") as AsyncIterable<string>) {
    const lines = (rest + chunk).split("\n");
    rest = lines.pop() ?? "";
    count += lines.length;
    if (rest.length > LINE_CHARS_MAX || count > ENTRIES_MAX)
      throw invalid("the list of files is too long");
    if (lines.length > 0) yield lines;
  }
}

const textOf = (lines: readonly string[]): string => `${lines.join("\n")}\n`;

/** Keeps a list as it arrives, without parsing it. */
export function spooled<T>(list: Lines, spool: Spool): Promise<Spooled<T>> {
  return spool.keepTexts(mapped(list, textOf));
}

export async function* decoded<T>(list: Lines): AsyncIterable<T> {
  for await (const lines of list) for (const line of lines) yield JSON.parse(line) as T;
}

export async function writeList(path: string, values: List<unknown> | readonly []): Promise<void> {
  await writeChunks(path, encoded(values));
}

/** In the stored order, and without parsing it. */
export function readListAsStored<T>(path: string, spool: Spool): Promise<Spooled<T>> {
  return spooled(linesOf(chunksIn(path)), spool);
}

/** Reads a stored list and sorts it, because 0.6.0 stored lists in the order of `find`. */
export function readList<T extends Placed>(path: string, spool: Spool): Promise<Spooled<T>> {
  return sortByPath(decoded<T>(linesOf(chunksIn(path))), spool);
}

/** Encodes a list for a connection that carries other data afterwards: length-prefixed frames, ended by an empty one. */
export async function* framed(values: Sequence<unknown> | Encoded): AsyncIterable<Uint8Array> {
  for await (const chunk of encoded(values))
    for (let at = 0; at < chunk.length; at += CHUNK_BYTES / 2) {
      const part = chunk.subarray(at, at + CHUNK_BYTES / 2);
      const length = Buffer.alloc(LENGTH_BYTES);
      length.writeUInt32BE(part.length);
      yield Buffer.concat([length, part]);
    }
  yield Buffer.alloc(LENGTH_BYTES);
}

export function unframed(reader: ByteReader): Lines {
  async function* parts(): AsyncIterable<Uint8Array> {
    for (;;) {
      const header = await reader.take(LENGTH_BYTES);
      const length = header.length === LENGTH_BYTES ? header.readUInt32BE() : Infinity;
      if (length > CHUNK_BYTES) throw new SwarmError("aborted", "the list of files was cut off");
      if (length === 0) return;
      yield await reader.take(length);
    }
  }
  return linesOf(parts());
}

/** `entries` with {@link SUMS_OFFER}. Only the first is parsed. */
export function withOffer(entries: Spooled<Entry>): Encoded {
  const texts = mapped(entries.texts, (text, rank) => {
    if (rank > 0) return text;
    const end = text.indexOf("\n") + 1;
    const root = JSON.parse(text.slice(0, end)) as Entry;
    return lineOf({ ...root, ...SUMS_OFFER }) + text.slice(end);
  });
  return { texts };
}

/** The sender's list, sorted. Throws `invalid` unless it is a tree. */
export async function offeredIn(list: Lines, spool: Spool): Promise<Listing> {
  const fits = treeTest();
  let [isSortedTree, unstamped] = [true, 0];
  const sent = await spool.keepTexts<Entry>(
    mapped(list, (lines) => {
      for (const line of lines) {
        const entry = JSON.parse(line) as Entry;
        isSortedTree &&= fits(entry);
        if (!entry.stamp) unstamped++;
      }
      return textOf(lines);
    }),
  );
  // Copy only the known fields, so that a sender cannot inject those that the backup node sets itself, such as `pass` and
  // `at`.
  const own = picked(
    sent,
    ({ path, type, size, usedBytes, mtime, group, stamp, sum }, position) => ({
      entry: { path, type, size, usedBytes, mtime, group, stamp, sum },
      position,
    }),
  );
  const root = await firstIn(sent);
  // Ignore the offer in a stored backup's list (its root has a `sum`): 0.6.0 copied the flag into its index, but that
  // sender gives no checksums.
  const offersSums = root !== undefined && "offersSums" in root && root.sum === undefined;
  const facts = { length: sent.length, unstamped, offersSums };
  // The replica may be paused for this backup and waiting, so sort and check again only if the list is out of order, as
  // it is from a node of 0.6.0.
  if (isSortedTree && sent.length > 0) return { ...own, ...facts };
  const listing = await spool.sort(own, ({ entry }) => sortKey(entry.path));
  await mustBeTree(picked(listing, ({ entry }) => entry));
  return { ...listing, ...facts };
}

/**
 * The rest of the connection, after the lists. Its errors are ignored, since the work's signal then stops the program
 * that reads it.
 */
export function restOf(reader: ByteReader): Readable {
  return Readable.from(reader.rest(), { objectMode: false }).on("error", () => {});
}

/** Names for tar and rsync. With `./` in front, none is taken for an option or a comment. */
export function namesOf(files: Sequence<Placed>): AsyncIterable<Buffer> {
  return mapped(batchesOf(files, NAMES_AT_ONCE), (batch) =>
    Buffer.from(batch.map(({ path }) => `./${path}\0`).join(""), "latin1"),
  );
}

/** Runs a short call on the file system for each item, a few at a time. */
export async function inBatches<T>(
  items: AsyncIterable<T>,
  call: (item: T) => Promise<unknown>,
  signal: AbortSignal,
): Promise<void> {
  for await (const batch of batchesOf(items, CALLS_AT_ONCE)) {
    for (const result of await Promise.allSettled(batch.map(call)))
      if (result.status === "rejected") throw result.reason;
    activityOf(signal)?.step();
    signal.throwIfAborted();
  }
}
