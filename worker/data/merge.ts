/**
 * Moves restored files into a volume that a running task may change at the same time. Invariant: each system call names
 * one entry of an open directory, and follows no symlink, so the task cannot redirect it out of the volume. A file
 * appears atomically when it is complete, and never overwrites another.
 */
import { constants, type Stats } from "node:fs";
import fs, { type FileHandle } from "node:fs/promises";
import { CHUNK_BYTES } from "../../lib/chunks.ts";
import { isErrnoException } from "../../lib/errno.ts";
import { messageOf, SwarmError } from "../../lib/errors.ts";
import { ExistingFiles } from "../../proto/generated.ts";
import { orElse } from "./backup-directory.ts";
import { nameOf, pathIn } from "./trees/listing.ts";
import { Spool } from "./trees/spool.ts";

/** Linux's flag that refers to a file without opening it, which for a device or a pipe would have effects. */
const O_PATH = 0o10000000;
/** A renamed file's name is cut to this, so that the suffix fits within the system's limit of 255 bytes. */
const KEPT_NAME_BYTES_MAX = 200;
const NAMED_MAX = 5;

export interface Merging {
  /** The directory with the restored files. It is on the volume's file system, and no task can reach it. */
  readonly from: string;
  readonly to: string;
  readonly existing: ExistingFiles;
  /** Added to the name of an existing file that a restored one replaces. */
  readonly suffix: string;
  readonly signal: AbortSignal;
}

/** Node has no `openat`. This path stands for the open file itself, wherever it has been moved. */
const heldPath = ({ fd }: FileHandle): string => `/proc/self/fd/${fd}`;

async function haveSameContent(a: Buffer, b: string, signal: AbortSignal): Promise<boolean> {
  await using one = await fs.open(a);
  await using other = await fs.open(b);
  const next = async (file: FileHandle): Promise<Buffer> => {
    const { buffer, bytesRead } = await file.read(Buffer.allocUnsafe(CHUNK_BYTES), 0, CHUNK_BYTES);
    return buffer.subarray(0, bytesRead);
  };
  for (;;) {
    signal.throwIfAborted();
    const [mine, theirs] = [await next(one), await next(other)];
    if (!mine.equals(theirs)) return false;
    if (mine.length === 0) return true;
  }
}

/** The names in a directory, as Latin-1: one character per byte, since names need not be UTF-8. */
async function* namesIn(directory: Buffer): AsyncIterable<string> {
  // Node's types lack this encoding. With any other, Node would look up a non-UTF-8 file's type under a garbled name.
  for await (const { name } of await fs.opendir(directory, {
    encoding: "buffer" as BufferEncoding,
  }))
    yield Buffer.from(name).toString("latin1");
}

/** Moves `from` to `to`, and fails if `to` exists. The exception: a directory may replace an empty directory. */
async function give(from: Buffer, to: Buffer, stats: Stats): Promise<void> {
  if (stats.isDirectory()) return fs.rename(from, to);
  await fs.link(from, to);
  await fs.unlink(from);
}

function notFolder(path: string): SwarmError {
  const text = `${nameOf(path)} is a folder in the set, but no longer in the volume. Move it out of the way, or get the files with --tar`;
  return new SwarmError("exists", text);
}

/** One walk over the restored files. Without `writes`, it only counts. */
class Walk {
  readonly #how: Merging;
  readonly #writes: boolean;
  restored = 0;
  same = 0;
  replaced = 0;
  differing = 0;
  readonly #firstDiffering: string[] = [];

  constructor(how: Merging, writes: boolean) {
    this.#how = how;
    this.#writes = writes;
  }

  get differingNames(): string {
    const more = this.differing - this.#firstDiffering.length;
    return this.#firstDiffering.join(", ") + (more > 0 ? ` and ${more} more` : "");
  }

  async merge(path: string, directory: FileHandle): Promise<void> {
    await using spool = new Spool(this.#how.signal);
    // Read all names first, because the loop moves files out of the directory.
    for await (const name of await spool.sort(namesIn(pathIn(this.#how.from, path)), String)) {
      this.#how.signal.throwIfAborted();
      await this.#mergeEntry(path === "" ? name : `${path}/${name}`, name, directory);
    }
  }

  async #mergeEntry(path: string, name: string, directory: FileHandle): Promise<void> {
    const from = pathIn(this.#how.from, path);
    const to = pathIn(heldPath(directory), name);
    const wanted = await fs.lstat(from);
    await using there = await fs.open(to, O_PATH | constants.O_NOFOLLOW).catch(orElse(undefined));
    try {
      if (there) {
        const found = await there.stat();
        if (wanted.isDirectory() && found.isDirectory()) return await this.merge(path, there);
        // Never replace something else by a directory: a symlink there may lead to files that the service needs and the
        // backup lacks.
        if (wanted.isDirectory()) throw notFolder(path);
        if (await this.#isSame(from, to, wanted, found, there)) {
          this.same++;
          return;
        }
        if (!this.#writes || this.#how.existing !== ExistingFiles.REPLACE)
          return this.#noteDiffering(path);
        const kept = await this.#freeName(directory, name);
        await fs.rename(to, kept);
        await give(from, to, wanted).catch(async (error: unknown) => {
          // Put the existing file back. If that fails too, it stays under its new name.
          await give(kept, to, found).catch(() => this.replaced++);
          throw error;
        });
        this.replaced++;
      } else if (this.#writes) await give(from, to, wanted);
      this.restored++;
    } catch (error) {
      // The task has just created an entry of that name.
      if (!isErrnoException(error, "EEXIST", "ENOTEMPTY", "ENOTDIR")) throw error;
      this.#noteDiffering(path);
    }
  }

  #noteDiffering(path: string): void {
    if (this.differing++ < NAMED_MAX) this.#firstDiffering.push(nameOf(path));
  }

  async #isSame(
    from: Buffer,
    to: Buffer,
    wanted: Stats,
    found: Stats,
    there: FileHandle,
  ): Promise<boolean> {
    // The mode includes the kind of file.
    const keys = ["mode", "uid", "gid", "size", "rdev"] as const;
    if (keys.some((key) => wanted[key] !== found[key])) return false;
    if (wanted.isFile()) return haveSameContent(from, heldPath(there), this.#how.signal);
    if (!wanted.isSymbolicLink()) return true;
    return (await fs.readlink(from, "latin1")) === (await fs.readlink(to, "latin1"));
  }

  async #freeName(directory: FileHandle, name: string): Promise<Buffer> {
    const start = name.slice(0, KEPT_NAME_BYTES_MAX) + this.#how.suffix;
    for (let count = 1; ; count++) {
      this.#how.signal.throwIfAborted();
      const path = pathIn(heldPath(directory), count === 1 ? start : `${start}-${count}`);
      if (!(await fs.lstat(path).catch(orElse(undefined)))) return path;
    }
  }
}

function summaryOf(walk: Walk, suffix: string): string {
  const { restored, same, replaced, differing, differingNames } = walk;
  return [
    `Files and whole folders restored: ${restored}.`,
    same > 0 && `Already as in the set: ${same}.`,
    replaced > 0 && `Replaced, and kept as NAME${suffix}: ${replaced}.`,
    differing > 0 && `Left as they are: ${differingNames}.`,
  ]
    .filter(Boolean)
    .join(" ");
}

/**
 * Merges the files, and returns a summary for the user. Existing directories keep their owners, modes and other files.
 * @throws SwarmError `exists` if a file differs, unless `existing` says what to do with it, or if a folder is something else now
 */
export async function merge(how: Merging): Promise<string> {
  await using root = await fs.open(how.to, O_PATH | constants.O_DIRECTORY);
  const dryRun = new Walk(how, false);
  await dryRun.merge("", root);
  if (how.existing === ExistingFiles.REFUSE && dryRun.differing > 0) {
    const text = `nothing was restored, because the volume has other versions of ${dryRun.differingNames}. Add --overwrite to keep those under another name, or --skip-existing to leave them`;
    throw new SwarmError("exists", text);
  }
  const walk = new Walk(how, true);
  await walk.merge("", root).catch((cause: unknown) => {
    if (!isErrnoException(cause)) throw cause;
    const code = isErrnoException(cause, "ENOSPC", "EDQUOT") ? "exhausted" : "aborted";
    const text = `the restore is incomplete (${messageOf(cause)}): run it again. ${summaryOf(walk, how.suffix)}`;
    throw new SwarmError(code, text, { cause });
  });
  const summary = summaryOf(walk, how.suffix);
  if (walk.differing === 0 || how.existing === ExistingFiles.SKIP) return summary;
  throw new SwarmError("exists", `a task has written some of the files meanwhile. ${summary}`);
}
