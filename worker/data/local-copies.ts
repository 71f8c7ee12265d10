/** Clones a volume where there are no reflinks: rsync copies it while its tasks run, and its last changes while they are paused. */
import { rm, statfs } from "node:fs/promises";
import { dirname, join } from "node:path";
import type { Clock } from "../../lib/clock.ts";
import { SwarmError } from "../../lib/errors.ts";
import type { Cloner } from "../runtime/freezes.ts";
import { inodeReserveOf, reserveOf } from "./backup-directory.ts";
import { PARTIAL, VANISHED } from "./rsync.ts";
import { KeyTable } from "./trees/key-table.ts";
import { inBatches, isDirectory, pathIn, type Entry } from "./trees/listing.ts";
import { mirrorConfined } from "./trees/named-files.ts";
import { mustHaveTools } from "./trees/probe.ts";
import { markOf, scanFor, scanVolume } from "./trees/scan.ts";
import { filtered, Spool, type List } from "./trees/spool.ts";
import { distinct, Totals } from "./trees/totals.ts";

async function mustHaveRoom(files: List<Entry>, dir: string): Promise<void> {
  let names = 0;
  const { bytes } = await Totals.of(distinct(filtered(files, () => ++names > 0)));
  const { bavail, bsize, blocks, ffree, files: inodes } = await statfs(dir);
  const hasBytes = bavail * bsize >= bytes + reserveOf(blocks * bsize, true);
  if (hasBytes && (inodes === 0 || ffree >= names + inodeReserveOf(inodes))) return;
  throw new SwarmError("exhausted", `${dir} has no room for a copy of the volume`);
}

const stampOf = ({ path, stamp }: Entry): string => `${path}\0${stamp}`;

export class LocalCopies implements Cloner {
  readonly #clock: Clock;
  /** By volume: the paths and stamps of its files from before the first copy. */
  readonly #ahead = new Map<string, { readonly mark: string; readonly stamps: KeyTable }>();

  constructor(clock: Clock) {
    this.#clock = clock;
  }

  async prepare(from: string, into: string, signal: AbortSignal): Promise<void> {
    await mustHaveTools(signal);
    const mark = await markOf(from, this.#clock, signal);
    await using spool = new Spool(signal);
    const { files, totals } = await scanVolume(from, mark, this.#clock, spool, "any");
    await mustHaveRoom(files, into);
    await mirrorConfined(totals, { from, to: join(into, "data") }, signal, [0, VANISHED, PARTIAL]);
    const stamps = new KeyTable();
    for await (const file of files) if (file.stamp !== "") stamps.set(stampOf(file));
    this.#ahead.set(from, { mark, stamps });
  }

  /** rsync compares only sizes and times, so each file that lacks a lasting stamp is first removed from the copy. */
  async clone(from: string, to: string, signal: AbortSignal): Promise<void> {
    const { mark = "", stamps } = this.#ahead.get(from) ?? {};
    await using spool = new Spool(signal);
    const { files, totals } = await scanVolume(from, mark, this.#clock, spool, "any");
    const same = new KeyTable();
    async function* changes(): AsyncIterable<Entry> {
      for await (const file of files)
        if (stamps?.has(stampOf(file))) same.set(file.path);
        else yield file;
    }
    const changed = await spool.keep(changes());
    // The paths come from the copy, so none leads through a link in it.
    const outdated = await scanFor(to, spool, (one) => !isDirectory(one) && !same.has(one.path));
    await inBatches(outdated, ({ path }) => rm(pathIn(to, path)), signal);
    await mustHaveRoom(changed, dirname(to));
    await mirrorConfined(totals, { from, to }, signal, [0]);
  }
}
