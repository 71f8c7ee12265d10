/** Lists a directory, and stamps the files whose next change is certain to show (decision 39). */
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

/** ext4, XFS and Btrfs (statfs(2)). They update the ctime when a clean page of a mapping is written. */
const EXACT_FILE_SYSTEMS = new Set([0xef53, 0x58465342, 0x9123683e]);
/** A write sets the ctime when it begins. It is taken to have ended after this time, a sync and a scan. */
const WRITE_MS_MAX = 5_000;
const FIELDS = "%y %D %i %n %s %b %T@ %C@ %P\\0";
const RECORD = /^(\S) (\S+) (\S+) (\d+) (\d+) (\d+) (\S+) (\S+) (.*)$/s;
const BLOCK_BYTES = 512;
/** rsync reads and sends holes as zeros, while tar skips them. A volume with more than both of these gets an archive. */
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

/** Directories vanish while their task runs. */
function hasOnlyVanished(message: string): boolean {
  return /^find: .*: No such file or directory$/.test(message);
}

/** All below `root` except sockets, which tar leaves out too, sorted by path. Follows no link below it, and stamps nothing. */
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
  // The tool keeps only the end of its messages.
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
  // The number of an inode may be used again during a scan, but not with the same times.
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

/** The clock that sets the times of files. */
async function kernelTimeMs(): Promise<number> {
  const probe = await mkdtemp(join(tmpdir(), "skep-time-"));
  try {
    return (await stat(probe)).ctimeMs;
  } finally {
    await rmdir(probe);
  }
}

/** Takes the time, and then makes all pages clean. A file that is older cannot change again without a new ctime. */
export async function markOf(path: string, clock: Clock, signal: AbortSignal): Promise<string> {
  const mark = `${await kernelTimeMs()} ${clock.monotonic()}`;
  if (EXACT_FILE_SYSTEMS.has((await statfs(path)).type)) await syncDisk(path, signal);
  return mark;
}

/** The ctime before which files get stamps. If the clock was set back since the mark, so is this. */
export function settledBeforeMs(mark: string, nowMs: number, monotonicMs: number): number {
  const [markMs = Number.NaN, monotonicThenMs = Number.NaN] = mark.split(" ").map(Number);
  return Math.min(markMs, nowMs - (monotonicMs - monotonicThenMs)) - WRITE_MS_MAX;
}

function mustBeDense({ size, usedBytes: data }: Totals): void {
  const holes = size - data;
  if (holes > Math.max(HOLES_MAX.bytes, data * HOLES_MAX.timesData))
    throw new SwarmError("unimplemented", "the volume's files are mostly holes");
}

/** The files of a volume, with stamps for those that were at rest before `mark`. Sorted by path, unless any order will do. */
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
  // A power cut can keep a write and lose its ctime, and a disk can go back to a snapshot. So stamps last for one boot.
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
    // With whole seconds, a clock that was set back could give the same ctime again.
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
