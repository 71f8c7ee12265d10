/**
 * File system calls on a backup directory, which may be on a file server that hangs. A hanging call blocks one of
 * Node.js's four I/O threads, which the Raft log and all other files need too. So these calls use at most two threads,
 * and none is synchronous.
 */
import { createReadStream } from "node:fs";
import fs from "node:fs/promises";
import { joined } from "../../contract/volume-archive/archive.ts";
import { CHUNK_BYTES } from "../../lib/chunks.ts";
import { systemClock } from "../../lib/clock.ts";
import * as durable from "../../lib/durable-file.ts";
import { unavailable } from "../../lib/errors.ts";
import { Limit } from "../../lib/limit.ts";
import { awakeTime } from "../../lib/stalls.ts";

const THREADS = 2;
/** When all threads have been taken for this long, further calls fail instead of piling up. */
const HUNG_MS = 60_000;

/** Global, because the thread pool belongs to the whole process. */
const threads = new Limit(THREADS);
const { signal: NEVER } = new AbortController();
/** The running calls with their start times, on a clock that excludes suspensions. */
const running = new Set<{ readonly sinceMs: number }>();

/** Runs `call`, which must have at most one request to the disk under way, and must not call this function. */
export async function onDisk<T>(call: () => Promise<T>): Promise<T> {
  const hung = [...running].filter(({ sinceMs }) => awakeTime(systemClock) - sinceMs > HUNG_MS);
  if (hung.length === THREADS)
    throw unavailable("the disk of its backup directory has not answered for a minute: check it");
  return await threads.run(async () => {
    const entry = { sinceMs: awakeTime(systemClock) };
    running.add(entry);
    return await call().finally(() => running.delete(entry));
  }, NEVER);
}

/** One of the two thread slots, for a long function that releases it whenever it waits for something other than the disk. */
export class DiskTurn implements Disposable {
  #release: () => void = () => {};

  /** Releases the slot if it is held, and waits to get one again. */
  take(): Promise<void> {
    const { promise, resolve } = Promise.withResolvers<void>();
    this.release();
    this.#release = resolve;
    return new Promise((granted, reject) => {
      onDisk(() => (granted(), promise)).catch(reject);
    });
  }

  release(): void {
    this.#release();
  }

  [Symbol.dispose](): void {
    this.release();
  }
}

function limited<F extends (...args: never[]) => Promise<unknown>>(call: F): F {
  return ((...args) => onDisk(() => call(...args))) as F;
}

export const chmod: typeof fs.chmod = limited(fs.chmod);
export const link: typeof fs.link = limited(fs.link);
export const lstat: typeof fs.lstat = limited(fs.lstat);
export const mkdir: typeof fs.mkdir = limited(fs.mkdir);
export const mkdtemp: typeof fs.mkdtemp = limited(fs.mkdtemp);
export const readdir: typeof fs.readdir = limited(fs.readdir);
export const readFile: typeof fs.readFile = limited(fs.readFile);
export const rename: typeof fs.rename = limited(fs.rename);
export const rm: typeof fs.rm = limited(fs.rm);
export const stat: typeof fs.stat = limited(fs.stat);
export const statfs: typeof fs.statfs = limited(fs.statfs);
export const symlink: typeof fs.symlink = limited(fs.symlink);
export const writeFile: typeof fs.writeFile = limited(fs.writeFile);
export const replaceFile: typeof durable.replaceFile = limited(durable.replaceFile);
export const syncPath: typeof durable.syncPath = limited(durable.syncPath);

export function exists(path: string): Promise<boolean> {
  return onDisk(() =>
    fs.access(path).then(
      () => true,
      () => false,
    ),
  );
}

/** Those of `items` for which the path exists. */
export async function existing<T>(
  items: readonly T[],
  pathOf: (item: T) => string,
): Promise<readonly T[]> {
  const found: T[] = [];
  for (const item of items) if (await exists(pathOf(item))) found.push(item);
  return found;
}

/** Writes a private file, and takes no thread while it waits for a chunk. Returns the size. */
export async function writeChunks(
  path: string,
  chunks: AsyncIterable<Uint8Array>,
): Promise<number> {
  let bytes = 0;
  await writeFile(path, "", { mode: 0o600 });
  for await (const chunk of joined(chunks)) {
    await onDisk(() =>
      fs.appendFile(path, chunk, { flag: fs.constants.O_WRONLY | fs.constants.O_APPEND }),
    );
    bytes += chunk.length;
  }
  return bytes;
}

export async function* chunksIn(path: string): AsyncIterable<Buffer> {
  using turn = new DiskTurn();
  await turn.take();
  for await (const chunk of createReadStream(path, { highWaterMark: CHUNK_BYTES })) {
    turn.release();
    yield chunk as Buffer;
    await turn.take();
  }
}
