/**
 * Stores and sorts long lists outside the heap, as compressed and encrypted blocks of JSON lines in an unlinked
 * temporary file. It yields to the event loop after each block, so that the process notices an abort and serves its
 * other jobs. A value's "rank" is its position in a list.
 */
import { createCipheriv, randomBytes } from "node:crypto";
import fs, { type FileHandle } from "node:fs/promises";
import { join } from "node:path";
import { constants, zstdCompressSync, zstdDecompressSync } from "node:zlib";
import { onAbort } from "../../../lib/abort.ts";
import { systemClock } from "../../../lib/clock.ts";
import { messageOf, unavailable } from "../../../lib/errors.ts";
import { newId } from "../../../lib/ids.ts";
import { systemRandom } from "../../../lib/random.ts";
import { activityOf } from "../activity.ts";
import { reserveOf } from "../backup-directory.ts";

/** Not `/tmp`, which is often in memory. */
const DIRECTORY = process.env["TMPDIR"] || "/var/tmp";
const COMPRESSION = {
  params: { [constants.ZSTD_c_compressionLevel]: 1, [constants.ZSTD_c_checksumFlag]: 1 },
};

export interface SpoolLimits {
  readonly blockChars: number;
  /** The compressed blocks that are written or read in one call. */
  readonly pageBytes: number;
  /** How much is sorted in one step. */
  readonly runChars: number;
  /** This much stays in memory, so that the lists of a small volume need no file. */
  readonly memoryBytes: number;
}

const LIMITS: SpoolLimits = {
  blockChars: 48 << 10,
  pageBytes: 64 << 10,
  runChars: 1 << 20,
  memoryBytes: 1 << 20,
};

/** Can be read any number of times, and left at any point. */
export interface List<T> extends AsyncIterable<T> {
  /** A brand that keeps a generator, which would seem empty when read again, from being used as a list. */
  readonly isRepeatable: true;
}

/** A list that calls `read` whenever it is read. */
export function listFrom<T>(read: () => AsyncIterable<T>): List<T> {
  return { isRepeatable: true, [Symbol.asyncIterator]: () => read()[Symbol.asyncIterator]() };
}

export interface Spooled<T> extends List<T> {
  readonly length: number;
  /** The values as they are kept: blocks of whole JSON lines. */
  readonly texts: List<string>;
  /** A view of the values whose ranks pass `test`. The others are not parsed. */
  atRanks(test: (rank: number) => boolean): List<T>;
}

export type Sequence<T> = AsyncIterable<T> | Iterable<T>;

/** Some blocks in the file, with their sizes. */
interface Extent {
  readonly file: FileHandle;
  readonly at: number;
  readonly sizes: readonly number[];
  /**
   * The encryption key, kept only in memory. The file's disk may be less protected than the volume's, and deleted
   * blocks remain on it.
   */
  readonly key: Buffer;
}

type Page = readonly Buffer[] | Extent;

/** The stored part of a list. Its latest blocks wait until they fill a page. */
interface Blocks {
  readonly pages: Page[];
  waiting: Buffer[];
}

const sumOf = (sizes: readonly number[]): number => sizes.reduce((sum, size) => sum + size, 0);

/** Encrypts or decrypts the blocks of one extent. The checksums of zstd reveal damage. */
function ciphered(blocks: readonly Buffer[], key: Buffer): readonly Buffer[] {
  // No key is used twice, so the counter can start at zero.
  const cipher = createCipheriv("aes-256-ctr", key, Buffer.alloc(16));
  return blocks.map((block) => cipher.update(block));
}

export const lineOf = (value: unknown): string => `${JSON.stringify(value)}\n`;

/** A view of `texts` with the results of `read` for the lines whose ranks pass `test`. */
function linesIn<T>(
  texts: List<string>,
  read: (line: string) => T,
  test: (rank: number) => boolean = () => true,
): List<T> {
  // Not a generator, which takes several times as long for each value.
  const iterate = (): AsyncIterator<T> => {
    const blocks = texts[Symbol.asyncIterator]();
    let [text, at, rank] = ["", 0, 0];
    const next = async (): Promise<IteratorResult<T>> => {
      for (;;) {
        while (at === text.length) {
          const block = await blocks.next();
          if (block.done) return block;
          [text, at] = [block.value, 0];
        }
        const from = at;
        at = text.indexOf("\n", from) + 1;
        if (test(rank++)) return { done: false, value: read(text.slice(from, at)) };
      }
    };
    return { next };
  };
  return { isRepeatable: true, [Symbol.asyncIterator]: iterate };
}

/** A value while it is sorted. */
interface Row {
  readonly key: string;
  readonly line: string;
}

/** A sorted part of a list, while it is merged with others. */
interface Run {
  readonly rest: AsyncIterator<Row>;
  line: string;
  key: string;
}

/** Moves the first run of a binary heap to its place. */
function siftDown(heap: Run[]): void {
  const run = heap[0] as Run;
  let at = 0;
  for (let child = 1; child < heap.length; child = 2 * at + 1) {
    let least = heap[child] as Run;
    const right = heap[child + 1];
    if (right && right.key < least.key) [least, child] = [right, child + 1];
    if (run.key <= least.key) break;
    heap[at] = least;
    at = child;
  }
  heap[at] = run;
}

function byKey(a: { readonly key: string }, b: { readonly key: string }): number {
  return a.key < b.key ? -1 : Number(a.key !== b.key);
}

/** The lines of all `runs` in order, in texts of about `chars`. */
async function* merged(runs: readonly List<Row>[], chars: number): AsyncIterable<string> {
  const heap: Run[] = [];
  for (const run of runs) {
    const rest = run[Symbol.asyncIterator]();
    const { done, value } = await rest.next();
    if (!done) heap.push({ rest, line: value.line, key: value.key });
  }
  heap.sort(byKey);
  let text = "";
  for (let least; (least = heap[0]);) {
    text += least.line;
    if (text.length >= chars) {
      yield text;
      text = "";
    }
    const { done, value } = await least.rest.next();
    if (done) {
      const last = heap.pop() as Run;
      if (last === least) break;
      heap[0] = last;
    } else {
      least.line = value.line;
      least.key = value.key;
    }
    siftDown(heap);
  }
  yield text;
}

/** The lists of one piece of work. They can be read until it is disposed, or `signal` aborts. */
export class Spool implements AsyncDisposable {
  readonly signal: AbortSignal;
  readonly #limits: SpoolLimits;
  #file: Promise<FileHandle> | undefined;
  #bytes = 0;
  #stopWatching: (() => void) | undefined;

  constructor(signal: AbortSignal, limits: SpoolLimits = LIMITS) {
    this.signal = signal;
    this.#limits = limits;
  }

  async keep<T>(values: Sequence<T>): Promise<Spooled<T>> {
    const blocks: Blocks = { pages: [], waiting: [] };
    let [text, length] = ["", 0];
    for await (const value of values) {
      length++;
      text += lineOf(value);
      if (text.length < this.#limits.blockChars) continue;
      await this.#add(blocks, text);
      text = "";
    }
    return this.#listOf(blocks, text, length);
  }

  /** Like {@link keep}, for values that are encoded already. Each of `texts` has whole lines, and about the size of a block at most. */
  async keepTexts<T>(texts: AsyncIterable<string>): Promise<Spooled<T>> {
    const blocks: Blocks = { pages: [], waiting: [] };
    let [text, length] = ["", 0];
    for await (const lines of texts) {
      for (let at = 0; (at = lines.indexOf("\n", at) + 1) > 0;) length++;
      text += lines;
      if (text.length < this.#limits.blockChars) continue;
      await this.#add(blocks, text);
      text = "";
    }
    return this.#listOf(blocks, text, length);
  }

  /** A merge sort. Values with equal keys come in any order. */
  async sort<T>(values: Sequence<T>, keyOf: (value: T) => string): Promise<Spooled<T>> {
    const runs: Blocks[] = [];
    let run: Blocks = { pages: [], waiting: [] };
    let unsorted: Row[] = [];
    let [chars, length, lastKey] = [0, 0, ""];
    const textOf = (rows: typeof unsorted): string => rows.map(({ line }) => line).join("");
    const storeRun = async (): Promise<void> => {
      const rows = unsorted.sort(byKey);
      [unsorted, chars] = [[], 0];
      // Input that is in order gives a single run, and needs no merge.
      if ((rows[0]?.key ?? lastKey) < lastKey) {
        await this.#endPage(run);
        runs.push(run);
        run = { pages: [], waiting: [] };
      }
      lastKey = rows.at(-1)?.key ?? lastKey;
      for (let from = 0, to = 0; from < rows.length; from = to) {
        for (let taken = 0; to < rows.length && taken < this.#limits.blockChars; to++)
          taken += rows[to]?.line.length ?? 0;
        await this.#add(run, textOf(rows.slice(from, to)));
      }
    };
    for await (const value of values) {
      const line = lineOf(value);
      unsorted.push({ key: keyOf(value), line });
      length++;
      chars += line.length;
      if (chars >= this.#limits.runChars) await storeRun();
    }
    if (length === unsorted.length && chars < this.#limits.blockChars)
      return this.#listOf(run, textOf(unsorted.sort(byKey)), length);
    await storeRun();
    if (runs.length === 0) return this.#listOf(run, "", length);
    const rowOf = (line: string): Row => ({ key: keyOf(JSON.parse(line) as T), line });
    const lists = [...runs, run].map((blocks) => linesIn(this.#listOf(blocks, "", 0).texts, rowOf));
    return await this.keepTexts(merged(lists, this.#limits.blockChars));
  }

  async [Symbol.asyncDispose](): Promise<void> {
    this.#stopWatching?.();
    const opened = this.#file;
    // Work that is still under way must not open another file.
    this.#file = Promise.reject(new Error("the spool is closed"));
    await Promise.allSettled([this.#file, opened?.then((file) => file.close())]);
  }

  #listOf<T>({ pages, waiting }: Blocks, tail: string, length: number): Spooled<T> {
    const texts = listFrom(() => this.#textsOf([...pages, waiting], tail));
    const read = (line: string): T => JSON.parse(line) as T;
    const atRanks = (test: (rank: number) => boolean): List<T> => linesIn(texts, read, test);
    return { ...linesIn(texts, read), length, texts, atRanks };
  }

  /** Lets other work run, and throws if `signal` has aborted. */
  async #turn(): Promise<void> {
    await systemClock.turn();
    activityOf(this.signal)?.step();
    this.signal.throwIfAborted();
  }

  async #add(blocks: Blocks, text: string): Promise<void> {
    await this.#turn();
    // Copy the result, which would otherwise keep a larger buffer alive.
    blocks.waiting.push(Buffer.from(zstdCompressSync(text, COMPRESSION)));
    if (sumOf(blocks.waiting.map(({ length }) => length)) >= this.#limits.pageBytes)
      await this.#endPage(blocks);
  }

  #open(): Promise<FileHandle> {
    this.signal.throwIfAborted();
    if (this.#file) return this.#file;
    // An aborted generator may never dispose its spool, and Node.js ends the process when it collects an open file.
    this.#stopWatching = onAbort(this.signal, () => void this[Symbol.asyncDispose]());
    return (this.#file = namelessFile());
  }

  async #endPage(blocks: Blocks): Promise<void> {
    const { waiting } = blocks;
    if (waiting.length === 0) return;
    const [at, sizes] = [this.#bytes, waiting.map(({ length }) => length)];
    this.#bytes += sumOf(sizes);
    let page: Page = waiting;
    if (this.#bytes > this.#limits.memoryBytes && (await hasRoom()))
      try {
        const file = await this.#open();
        const key = randomBytes(32);
        const { bytesWritten } = await file.writev(ciphered(waiting, key), at);
        if (bytesWritten === sumOf(sizes)) page = { file, at, sizes, key };
      } catch {
        // A full or read-only disk must not prevent a restore. In memory, a list takes about 50 bytes for each file.
      }
    blocks.pages.push(page);
    blocks.waiting = [];
  }

  async *#textsOf(pages: readonly Page[], tail: string): AsyncGenerator<string, undefined> {
    for (const page of pages)
      for (const block of "file" in page ? await blocksIn(page, this.signal) : page) {
        await this.#turn();
        yield textIn(block);
      }
    yield tail;
  }
}

function unreadable(cause: unknown): never {
  const text = `a temporary list of files cannot be read (${messageOf(cause)}): check the disk of ${DIRECTORY}`;
  throw unavailable(text, { cause });
}

async function blocksIn(
  { file, at, sizes, key }: Extent,
  signal: AbortSignal,
): Promise<readonly Buffer[]> {
  signal.throwIfAborted();
  const blocks = sizes.map((size) => Buffer.alloc(size));
  const { bytesRead } = await file.readv(blocks, at).catch(unreadable);
  return bytesRead === sumOf(sizes)
    ? ciphered(blocks, key)
    : unreadable(new Error("it is cut off"));
}

function textIn(block: Buffer): string {
  try {
    const text = zstdDecompressSync(block).toString();
    if (text.endsWith("\n")) return text;
    throw new Error("a block is incomplete");
  } catch (cause) {
    return unreadable(cause);
  }
}

/** The Raft log and the tasks may be on the same disk, so lists must not fill it. */
function hasRoom(): Promise<boolean> {
  return fs.statfs(DIRECTORY).then(
    ({ bavail, bsize, blocks }) => bavail * bsize > reserveOf(blocks * bsize, false),
    () => false,
  );
}

async function namelessFile(): Promise<FileHandle> {
  const path = join(DIRECTORY, `skep-lists-${newId(systemRandom)}`);
  const file = await fs.open(path, "wx+", 0o600);
  try {
    await fs.unlink(path);
    return file;
  } catch (error) {
    // Do not use a file that cannot be unlinked, since it would keep taking space after the work.
    await file.close();
    throw error;
  }
}

/** Yields the results of `change` that are not undefined. `rank` counts `values`. */
export async function* mapped<T, R>(
  values: AsyncIterable<T>,
  change: (value: T, rank: number) => R | undefined,
): AsyncIterable<R> {
  let rank = 0;
  for await (const value of values) {
    const result = change(value, rank++);
    if (result !== undefined) yield result;
  }
}

/** Like {@link mapped}, as a view of `list`. `change` runs again at each reading. */
export function picked<T, R>(
  list: List<T>,
  change: (value: T, rank: number) => R | undefined,
): List<R> {
  return listFrom(() => mapped(list, change));
}

export function filtered<T>(list: List<T>, test: (value: T, rank: number) => boolean): List<T> {
  return picked(list, (value, rank) => (test(value, rank) ? value : undefined));
}

export async function firstIn<T>(values: AsyncIterable<T>): Promise<T | undefined> {
  for await (const value of values) return value;
  return undefined;
}

/** `values` in arrays of `size`, except for the last. */
export async function* batchesOf<T>(values: Sequence<T>, size: number): AsyncIterable<T[]> {
  let batch: T[] = [];
  for await (const value of values) {
    if (batch.push(value) < size) continue;
    yield batch;
    batch = [];
  }
  if (batch.length > 0) yield batch;
}
