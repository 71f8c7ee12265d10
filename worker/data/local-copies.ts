/** Clones a volume where there are no reflinks: rsync copies it while its tasks run, and its last changes while they are paused. */
import { rm, statfs } from "node:fs/promises";
import { dirname, join } from "node:path";
import type { Clock } from "../../lib/clock.ts";
import { SwarmError } from "../../lib/errors.ts";
import type { Cloner } from "../runtime/freezes.ts";
import { inodeReserveOf, reserveOf } from "./backup-directory.ts";
import { PARTIAL, VANISHED } from "./rsync.ts";
import { inBatches, isDirectory, pathIn, type Entry } from "./trees/listing.ts";
import { mirrorConfined } from "./trees/named-files.ts";
import { bytesOf, distinct } from "./trees/plan.ts";
import { mustHaveTools } from "./trees/probe.ts";
import { markOf, scan, scanVolume } from "./trees/scan.ts";

async function mustHaveRoom(files: readonly Entry[], dir: string): Promise<void> {
  const { bavail, bsize, blocks, ffree, files: inodes } = await statfs(dir);
  const hasBytes = bavail * bsize >= bytesOf(distinct(files)) + reserveOf(blocks * bsize, true);
  if (hasBytes && (inodes === 0 || ffree >= files.length + inodeReserveOf(inodes))) return;
  throw new SwarmError("exhausted", `${dir} has no room for a copy of the volume`);
}

export class LocalCopies implements Cloner {
  readonly #clock: Clock;
  /** By volume: its files' stamps from before the first copy, by their paths. */
  readonly #ahead = new Map<
    string,
    { readonly mark: string; readonly stamps: ReadonlyMap<string, string> }
  >();

  constructor(clock: Clock) {
    this.#clock = clock;
  }

  async prepare(from: string, into: string, signal: AbortSignal): Promise<void> {
    await mustHaveTools(signal);
    const mark = await markOf(from, this.#clock, signal);
    const files = await scanVolume(from, mark, this.#clock, signal);
    await mustHaveRoom(files, into);
    await mirrorConfined(files, { from, to: join(into, "data") }, signal, [0, VANISHED, PARTIAL]);
    this.#ahead.set(from, { mark, stamps: new Map(files.map(({ path, stamp }) => [path, stamp])) });
  }

  /** rsync compares only sizes and times, so each file that lacks a lasting stamp is first removed from the copy. */
  async clone(from: string, to: string, signal: AbortSignal): Promise<void> {
    const { mark = "", stamps } = this.#ahead.get(from) ?? {};
    const files = await scanVolume(from, mark, this.#clock, signal);
    const isSame = ({ path, stamp }: Entry): boolean => stamp !== "" && stamps?.get(path) === stamp;
    const same = new Set(files.filter(isSame).map(({ path }) => path));
    // The paths come from the copy, so none leads through a link in it.
    const outdated = (await scan(to, signal)).filter(
      (one) => !isDirectory(one) && !same.has(one.path),
    );
    await inBatches(outdated, ({ path }) => rm(pathIn(to, path)), signal);
    await mustHaveRoom(
      files.filter(({ path }) => !same.has(path)),
      dirname(to),
    );
    await mirrorConfined(files, { from, to }, signal, [0]);
  }
}
