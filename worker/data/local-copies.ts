/**
 * Clones a volume on a file system without reflinks: rsync copies it while its tasks run, and the last changes while
 * they are paused. A file's `stamp` is a change key (inode and ctime): while it is the same, the file is unchanged.
 */
import { rm, statfs } from "node:fs/promises";
import { join } from "node:path";
import type { Clock } from "../../lib/clock.ts";
import { SwarmError } from "../../lib/errors.ts";
import { make } from "../../proto/codec.ts";
import type { AccessOutput } from "../../proto/generated.ts";
import { inodeReserveOf, reserveOf } from "./backup-directory.ts";
import { PARTIAL, VANISHED } from "./rsync.ts";
import { KeyTable } from "./trees/key-table.ts";
import { inBatches, isDirectory, pathIn, type Entry } from "./trees/listing.ts";
import { mirrorConfined } from "./trees/named-files.ts";
import { mustHaveTools } from "./trees/probe.ts";
import { markOf, scanFor, scanVolume } from "./trees/scan.ts";
import { Spool, type Spooled } from "./trees/spool.ts";
import { distinct, Totals } from "./trees/totals.ts";

interface Copy {
  readonly from: string;
  readonly into: string;
  readonly mark: string;
}

async function mustHaveRoom(files: Spooled<Entry>, dir: string): Promise<void> {
  const { bytes } = await Totals.of(distinct(files));
  const { bavail, bsize, blocks, ffree, files: inodes } = await statfs(dir);
  const hasBytes = bavail * bsize >= bytes + reserveOf(blocks * bsize, true);
  if (hasBytes && (inodes === 0 || ffree >= files.length + inodeReserveOf(inodes))) return;
  throw new SwarmError("exhausted", `${dir} has no room for a copy of the volume`);
}

const stampOf = ({ path, stamp }: Entry): string => `${path}\0${stamp}`;

/** Makes the first copy. Returns the paths and stamps that the files had before it. */
async function copyAhead(
  { from, into, mark }: Copy,
  clock: Clock,
  signal: AbortSignal,
): Promise<KeyTable> {
  await using spool = new Spool(signal);
  const { files, totals } = await scanVolume(from, mark, clock, spool, "any");
  await mustHaveRoom(files, into);
  await mirrorConfined(totals, { from, to: join(into, "data") }, signal, [0, VANISHED, PARTIAL]);
  const stamps = new KeyTable();
  for await (const file of files) if (file.stamp !== "") stamps.set(stampOf(file));
  return stamps;
}

/**
 * Copies the changes. rsync compares only sizes and mtimes, so every file whose stamp is missing or has changed is
 * first deleted from the copy.
 */
async function copyChanges(
  { from, into, mark }: Copy,
  stamps: KeyTable,
  clock: Clock,
  signal: AbortSignal,
): Promise<void> {
  const to = join(into, "data");
  await using spool = new Spool(signal);
  const { files, totals } = await scanVolume(from, mark, clock, spool, "any");
  const same = new KeyTable();
  async function* changes(): AsyncIterable<Entry> {
    for await (const file of files)
      if (stamps.has(stampOf(file))) same.set(file.path);
      else yield file;
  }
  const changed = await spool.keep(changes());
  // These paths come from scanning the copy, so none leads through a symlink in it.
  const outdated = await scanFor(to, spool, (one) => !isDirectory(one) && !same.has(one.path));
  await inBatches(outdated, ({ path }) => rm(pathIn(to, path)), signal);
  await mustHaveRoom(changed, into);
  await mirrorConfined(totals, { from, to }, signal, [0]);
}

/** Copies the volume at `from` to `data` in the directory `into`. Yields once, before the last changes. */
export async function* copyInSteps(
  from: string,
  into: string,
  clock: Clock,
  signal: AbortSignal,
): AsyncIterable<AccessOutput> {
  await mustHaveTools(signal);
  const copy = { from, into, mark: await markOf(from, clock, signal) };
  const stamps = await copyAhead(copy, clock, signal);
  yield { kind: "progress", progress: make("WorkProgress", { step: "prepared" }) };
  await copyChanges(copy, stamps, clock, signal);
}
