/**
 * Checksums of the files of an incremental backup. They are computed from tar's archive of the files, so they cover
 * exactly what a restore gets.
 */
import { join } from "node:path";
import { membersOf, type Member } from "../../../contract/volume-archive/members.ts";
import { linked } from "../../../lib/abort.ts";
import { isSwarmError } from "../../../lib/errors.ts";
import { writeChunks } from "../backup-disk.ts";
import { pack } from "../tar.ts";
import { isDirectory, namesOf, type Entry } from "./listing.ts";
import { sortByPath, sortLinks, type Placed } from "./path-order.ts";
import { batchesOf, mapped, type List, type Sequence, type Spool, type Spooled } from "./spool.ts";

export const UNREADABLE_IS_MISSING = "--ignore-failed-read";
/** The limit for one run of tar, which keeps every file's name in memory in case a hard link follows. */
const FILES_AT_ONCE = 10_000;
/** Above this size, the faster hash of rsync outweighs what its comparison costs for each file. */
const SMALL_BYTES_MAX = 64 << 10;
/** Below this number of files, any comparison is quick. */
export const MANY_FILES = 1_000;

export interface Summed extends Placed {
  readonly sum: string;
}

export const isSmall = (entry: Entry): boolean =>
  !isDirectory(entry) && entry.size <= SMALL_BYTES_MAX;

/**
 * The checksums of the small `files` of `root`, sorted by path. tar walks `root` itself, and so follows no symlink that
 * a task creates. Some files may get no checksum, and none does if tar fails.
 */
export async function sumsOfSmall(
  root: string,
  files: Spooled<Entry>,
  spool: Spool,
): Promise<Spooled<Summed>> {
  // The exclude list has one name per line. A large file with a newline in its name cannot be excluded, and is read
  // needlessly.
  const large = mapped(files, (file) =>
    isDirectory(file) || isSmall(file) || file.path.includes("\n")
      ? undefined
      : Buffer.from(`./${file.path}\n`, "latin1"),
  );
  const members = ["--anchored", "--no-wildcards", "--exclude-from=-", "."];
  using run = linked(spool.signal);
  let room = files.length;
  const sums = mapped(membersOf(pack(root, () => {}, run.signal, members, large)), (member) =>
    // Files with an ACL are left to rsync, since a checksum may not cover it. `room` bounds the list while tasks add files.
    member && "sum" in member && !member.head[1]?.includes("SCHILY.acl.") && room-- > 0
      ? { path: member.path, sum: member.sum }
      : undefined,
  );
  try {
    return await spool.keep(sums);
  } catch (error) {
    spool.signal.throwIfAborted();
    if (!isSwarmError(error)) throw error;
    // Go on without checksums: rsync then reads the same files, and reports any lasting error.
    return await spool.keep([]);
  } finally {
    run.abort();
  }
}

/** Reads `files` below `root`, in their order. Their list is written to the directory `scratch`. */
export async function* readMembers(
  root: string,
  files: Sequence<Placed>,
  scratch: string,
  signal: AbortSignal,
): AsyncIterable<Member> {
  const list = join(scratch, "to-read");
  if ((await writeChunks(list, namesOf(files))) === 0) return;
  const members = [UNREADABLE_IS_MISSING, "--no-recursion", "--null", "--no-unquote", "-T", list];
  for await (const member of membersOf(pack(root, () => {}, signal, members)))
    if (member) yield member;
}

/** The checksums of those of `files` that can be read, sorted by path. */
export async function sumsOf(
  root: string,
  files: List<Pick<Entry, "path" | "group">>,
  scratch: string,
  spool: Spool,
): Promise<List<Summed>> {
  // List the hard links of each file together, so that tar reads its content only once.
  async function* names(): AsyncIterable<Placed> {
    let hasLinks = false;
    for await (const { path, group } of files)
      if (group === "") yield { path };
      else hasLinks = true;
    if (hasLinks) for await (const { path } of await sortLinks(files, spool)) yield { path };
  }
  async function* sums(): AsyncIterable<Summed> {
    for await (const batch of batchesOf(names(), FILES_AT_ONCE)) {
      const known = new Map<string, string>();
      for await (const member of readMembers(root, batch, scratch, spool.signal)) {
        const sum = "sum" in member ? member.sum : (known.get(member.linksTo) ?? "");
        known.set(member.path, sum);
        yield { path: member.path, sum };
      }
    }
  }
  return await sortByPath(sums(), spool);
}
