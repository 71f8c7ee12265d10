import { createReadStream } from "node:fs";
import { link, lstat, open, readdir, rename, rm, stat } from "node:fs/promises";
import { dirname, join } from "node:path";
import type { BaseModules } from "./base-modules.ts";
import { syncPath } from "./durable-file.ts";
import { isErrnoException, onErrno } from "./errno.ts";
import { invalid, messageOf, SwarmError } from "./errors.ts";

/** Name suffix of a file until it is verified; random characters follow it. */
const UNPROVED = ".unproved-";
const UNPROVED_NAME = /\.unproved-[0-9a-f]{12}$/;
const CHANCE_BYTES = 6;
/**
 * An unverified file that was not written to for this long was abandoned by a killed process, here or on another
 * host.
 */
const ABANDONED_MS = 3_600_000;

export interface ProvedFileOptions {
  readonly path: string;
  /** Whether an existing file of that name may be replaced. */
  readonly replace: boolean;
  readonly signal: AbortSignal;
}

export type ProvedFileModules = Pick<BaseModules, "clock" | "random">;

const exists = (path: string): Promise<boolean> => stat(path).then(Boolean, () => false);

/** Throws if the name is taken, belongs to something that is not a plain file, or has no directory. */
async function checkName({ path, replace }: ProvedFileOptions): Promise<void> {
  const there = await lstat(path).catch(onErrno(undefined, "ENOENT", "ENOTDIR"));
  if (there && !there.isFile()) {
    const text = `${path} is a directory, link or special file: choose another name, or - for standard output`;
    throw invalid(text);
  }
  if (there && !replace) throw taken(path);
  if (!(await exists(dirname(path))))
    throw new SwarmError("denied", `cannot write ${path}: there is no directory ${dirname(path)}`);
}

function taken(path: string): SwarmError {
  return new SwarmError("exists", `${path} exists already: choose another name, or use --force`);
}

function failure(path: string, error: unknown): unknown {
  if (!isErrnoException(error)) return error;
  const cause = { cause: error };
  if (isErrnoException(error, "ENOSPC", "EDQUOT", "EFBIG")) {
    const text = `there is no space for ${path} (${error.code}): free some, or write to another disk`;
    return new SwarmError("exhausted", text, cause);
  }
  return new SwarmError("denied", `cannot write ${path}: ${messageOf(error)}`, cause);
}

/** Removes unfinished files of killed processes from the directory. */
async function removeAbandoned(directory: string, nowMs: number): Promise<void> {
  for (const name of await readdir(directory)) {
    if (!UNPROVED_NAME.test(name)) continue;
    const file = join(directory, name);
    // The file may have been renamed or removed in the meantime.
    const { mtimeMs = nowMs } = await stat(file).catch(() => ({ mtimeMs: undefined }));
    if (nowMs - mtimeMs > ABANDONED_MS) await rm(file, { force: true });
  }
}

async function writeAll(
  path: string,
  chunks: AsyncIterable<Uint8Array>,
  signal: AbortSignal,
): Promise<number> {
  const handle = await open(path, "wx", 0o600);
  let size = 0;
  try {
    for await (const chunk of chunks) {
      signal.throwIfAborted();
      // Writes all bytes or fails. On a disk that fills up, a plain write may write less without an error.
      await handle.appendFile(chunk);
      size += chunk.length;
    }
    await handle.sync();
  } finally {
    await handle.close();
  }
  return size;
}

/** Renames the file to its final name. That name must not be taken by then, unless it may be replaced. */
async function give(from: string, { path, replace }: ProvedFileOptions): Promise<void> {
  try {
    if (!replace) await link(from, path);
    else await rename(from, path);
  } catch (error) {
    if (isErrnoException(error, "EEXIST") || (!replace && (await exists(path)))) throw taken(path);
    // Some file systems do not support hard links.
    if (replace || !isErrnoException(error, "EPERM", "ENOTSUP", "EOPNOTSUPP", "ENOSYS"))
      throw error;
    await rename(from, path);
  }
  await syncPath(dirname(path));
}

/**
 * Writes a file (0600) that gets its name only when it is durable and `prove` has verified it by reading it back.
 * On failure nothing is left behind. Files left by a killed process are removed by the next call in that directory
 * after an hour. Returns the result of `prove`, and the size of the file in bytes.
 * @throws SwarmError `exists`, `exhausted` when the disk is full, `denied`, or the errors of `prove`
 */
export async function writeProved<T>(
  options: ProvedFileOptions,
  chunks: AsyncIterable<Uint8Array>,
  prove: (written: AsyncIterable<Uint8Array>) => Promise<T>,
  { clock, random }: ProvedFileModules,
): Promise<{ readonly proof: T; readonly size: number }> {
  const { path, signal } = options;
  await checkName(options);
  const chance = Buffer.from(random.bytes(CHANCE_BYTES)).toString("hex");
  const temporary = `${path}${UNPROVED}${chance}`;
  try {
    await removeAbandoned(dirname(path), clock.now());
    const size = await writeAll(temporary, chunks, signal);
    const written = createReadStream(temporary);
    const proof = await prove(written).finally(() => written.destroy());
    signal.throwIfAborted();
    await give(temporary, options);
    return { proof, size };
  } catch (error) {
    throw failure(path, error);
  } finally {
    await rm(temporary, { force: true });
  }
}

/** Like {@link writeProved}, for content that has no check of its own. Returns the size of the file in bytes. */
export async function writeCopy(
  options: ProvedFileOptions,
  chunks: AsyncIterable<Uint8Array>,
  modules: ProvedFileModules,
): Promise<number> {
  const isReadable = async (written: AsyncIterable<Uint8Array>): Promise<void> => {
    await written[Symbol.asyncIterator]().next();
  };
  return (await writeProved(options, chunks, isReadable, modules)).size;
}
