/**
 * Lists a directory for an incremental backup (decision 39). A file whose next change is certain to alter its ctime
 * gets a `stamp`: a change key, which lets a later scan skip the file.
 */
import { mkdtemp, readFile, rmdir, stat, statfs } from "node:fs/promises";
import { tmpdir } from "node:os";
import { join } from "node:path";
import { createInterface } from "node:readline";
import type { Readable } from "node:stream";
import { linked } from "../../../lib/abort.ts";
import type { Clock } from "../../../lib/clock.ts";
import { failedPrecondition, SwarmError } from "../../../lib/errors.ts";
import { sha256Hex } from "../../../lib/sha256.ts";
import { startTool, syncDisk } from "../tool.ts";
import { mustFit, type Entry } from "./listing.ts";
import { sortByPath } from "./path-order.ts";
import { mapped, type List, type Spool, type Spooled } from "./spool.ts";
import { Totals } from "./totals.ts";

/**
 * The file systems whose ctimes are reliable: ext4, XFS and Btrfs (statfs(2)). They update it even when a clean page is
 * written through mmap.
 */
const EXACT_FILE_SYSTEMS = new Set([0xef53, 0x58465342, 0x9123683e]);
/** A write sets the ctime when it begins. It is assumed to have ended after this time, plus a sync and a scan. */
const WRITE_MS_MAX = 5_000;
const FIELDS = "%y %D %i %n %s %b %T@ %C@ %P\\0";
const RECORD = /^(\S) (\S+) (\S+) (\d+) (\d+) (\d+) (\S+) (\S+) (.*)$/s;
const BLOCK_BYTES = 512;
/** rsync sends holes as zeros, while tar skips them. A volume whose holes exceed both limits is backed up as an archive. */
const HOLES_MAX = { bytes: 2 ** 30, timesData: 10 };
/** Exit code of find: some file could not be read. */
const INCOMPLETE = 1;

/** An entry with its inode on this node. */
export interface Found extends Entry {
  readonly device: string;
  readonly inode: string;
  readonly ctime: string;
}

export interface Scan<T extends Entry = Found> {
  readonly files: Spooled<T>;
  readonly totals: Totals;
}

interface Attempt<T extends Entry> extends Scan<T> {
  readonly failure: string;
}

/** Whether an error of find only says that something was deleted, which is normal while a task runs. */
function hasOnlyVanished(message: string): boolean {
  return /^find: .*: No such file or directory$/.test(message);
}

/**
 * All entries below `root`, sorted by path, except sockets, which tar omits too. It follows no symlink below `root`,
 * and gives no stamps.
 */
export async function scan(root: string, spool: Spool): Promise<Scan> {
  return whole(await scanReadable(root, spool));
}

function whole<T extends Entry>({ failure, ...found }: Attempt<T>): Scan<T> {
  if (failure === "") return found;
  throw failedPrecondition(`find failed: ${failure}`);
}

/** Like {@link scan}, but leaves out what cannot be read, and returns the first such `failure`. */
export function scanReadable(root: string, spool: Spool): Promise<Attempt<Found>> {
  return scanAs(root, spool, (found) => sortByPath(found, spool));
}

/** Like {@link scan}, but in the order of find, and keeps only the files that pass `test`. */
export async function scanFor(
  root: string,
  spool: Spool,
  test: (file: Found) => boolean,
): Promise<List<Found>> {
  const keep = (found: AsyncIterable<Found>): Promise<Spooled<Found>> =>
    spool.keep(mapped(found, (file) => (test(file) ? file : undefined)));
  return whole(await scanAs(root, spool, keep)).files;
}

/** `keep` gets the files in the order of find, and so the root first. */
async function scanAs<T extends Entry>(
  root: string,
  spool: Spool,
  keep: (found: AsyncIterable<Found>) => Promise<Spooled<T>>,
): Promise<Attempt<T>> {
  using link = linked(spool.signal);
  const tests = ["-ignore_readdir_race", "!", "-type", "s"];
  const tool = startTool(["find", `${root}/`, ...tests, "-printf", FIELDS], link.signal);
  const totals = new Totals();
  let rest = "";
  let pathsBytes = 0;
  let failure = "";
  // Read stderr here, since `Tool` keeps only the last messages.
  const lines = createInterface(tool.child.stderr as Readable).on("error", () => {});
  lines.on("line", (line) => {
    if (!hasOnlyVanished(line)) failure ||= line;
  });
  async function* entries(): AsyncIterable<Found> {
    const output = (tool.child.stdout as Readable).setEncoding("latin1");
    for await (const chunk of output as AsyncIterable<string>) {
      const records = (rest + chunk).split("\0");
      rest = records.pop() ?? "";
      for (const record of records) {
        const entry = parsed(record);
        pathsBytes += entry.path.length;
        totals.add(entry);
        mustFit(totals.count, entry.path, pathsBytes);
        yield entry;
      }
    }
  }
  try {
    const files = await keep(entries());
    const code = await tool.ended([0, INCOMPLETE]);
    const isExplained = totals.count > 0 && (code === 0 || tool.messages() !== "");
    if (!isExplained) failure ||= tool.messages() || "it has given no reason";
    return { files, totals, failure: isExplained && code === 0 ? "" : failure };
  } finally {
    link.abort();
  }
}

function parsed(record: string): Found {
  const [
    ,
    type = "",
    device = "",
    inode = "",
    links,
    size,
    blocks,
    mtime = "",
    ctime = "",
    path = "",
  ] = RECORD.exec(record) ?? [];
  const usedBytes = Math.min(Number(size), Number(blocks) * BLOCK_BYTES);
  // The times are part of the key, because an inode number may be reused during a scan.
  const group = type !== "d" && Number(links) > 1 ? `${device}:${inode}:${ctime}:${mtime}` : "";
  return {
    path,
    type,
    size: Number(size),
    usedBytes,
    mtime,
    group,
    stamp: "",
    device,
    inode,
    ctime,
  };
}

/** The time by the kernel's clock for file timestamps, read from a temporary directory. */
async function kernelTimeMs(): Promise<number> {
  const probe = await mkdtemp(join(tmpdir(), "skep-time-"));
  try {
    return (await stat(probe)).ctimeMs;
  } finally {
    await rmdir(probe);
  }
}

/**
 * Returns a "mark": the current time, after which all dirty pages are flushed. A file with an older ctime cannot change
 * again, even through mmap, without getting a new one.
 */
export async function markOf(path: string, clock: Clock, signal: AbortSignal): Promise<string> {
  const mark = `${await kernelTimeMs()} ${clock.monotonic()}`;
  if (EXACT_FILE_SYSTEMS.has((await statfs(path)).type)) await syncDisk(path, signal);
  return mark;
}

/** Files with a ctime before this get stamps. If the clock was set back since the mark, the limit moves back by as much. */
export function settledBeforeMs(mark: string, nowMs: number, monotonicMs: number): number {
  const [markMs = Number.NaN, monotonicThenMs = Number.NaN] = mark.split(" ").map(Number);
  return Math.min(markMs, nowMs - (monotonicMs - monotonicThenMs)) - WRITE_MS_MAX;
}

function mustBeDense({ size, usedBytes: data }: Totals): void {
  const holes = size - data;
  if (holes > Math.max(HOLES_MAX.bytes, data * HOLES_MAX.timesData))
    throw new SwarmError("unimplemented", "the volume's files are mostly holes");
}

/** The files of a volume, with stamps for those that last changed before `mark`. Sorted by path, unless `order` is "any". */
export async function scanVolume(
  path: string,
  mark: string,
  clock: Clock,
  spool: Spool,
  order: "by-path" | "any" = "by-path",
): Promise<Scan<Entry>> {
  const isExact = EXACT_FILE_SYSTEMS.has((await statfs(path)).type);
  const limitMs = async (): Promise<number> =>
    settledBeforeMs(mark, await kernelTimeMs(), clock.monotonic());
  const beforeMs = await limitMs();
  // Stamps include the boot ID, because a power cut can keep a write but lose its ctime, and a disk can be rolled back to
  // a snapshot.
  const boot = isExact ? await readFile("/proc/sys/kernel/random/boot_id", "utf8") : "";
  let root: { readonly device: string; readonly scope: string } | undefined;
  let latestMs = -Infinity;
  const stamped = ({
    path,
    type,
    size,
    usedBytes,
    mtime,
    group,
    device,
    inode,
    ctime,
  }: Found): Entry => {
    root ??= { device, scope: sha256Hex(`${boot} ${device}`).slice(0, 12) };
    const ctimeMs = Number(ctime) * 1_000;
    // No stamp for a ctime in whole seconds, since a clock that was set back could produce the same value again.
    const isSettled = ctimeMs < beforeMs && !/\.0+$/.test(ctime);
    const isStamped = isExact && isSettled && device === root.device;
    if (isStamped) latestMs = Math.max(latestMs, ctimeMs);
    const stamp = isStamped ? `${root.scope}:${inode}:${ctime}` : "";
    return { path, type, size, usedBytes, mtime, group, stamp };
  };
  const keep = (all: AsyncIterable<Found>): Promise<Spooled<Entry>> =>
    order === "any" ? spool.keep(mapped(all, stamped)) : sortByPath(mapped(all, stamped), spool);
  const found = whole(await scanAs(path, spool, keep));
  const { totals } = found;
  mustBeDense(totals);
  // The clock may have been set back during the scan.
  const afterMs = await limitMs();
  if (latestMs < afterMs) return found;
  const files = await spool.keep(
    mapped(found.files, (file) =>
      Number(file.stamp.split(":")[2]) * 1_000 < afterMs ? file : { ...file, stamp: "" },
    ),
  );
  return { files, totals };
}
