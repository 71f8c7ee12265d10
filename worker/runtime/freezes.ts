/**
 * A "freeze" keeps the volumes of a replica as they were at one moment, for a backup: as clones where those can be made
 * quickly, or else by keeping its tasks paused.
 */
import { constants, readdirSync } from "node:fs";
import { copyFile, mkdir, rm, writeFile } from "node:fs/promises";
import { dirname, join } from "node:path";
import type { BaseModules } from "../../lib/base-modules.ts";
import { sleep } from "../../lib/clock.ts";
import { realDeadline } from "../../lib/deadline.ts";
import { replaceFile } from "../../lib/durable-file.ts";
import { tryOr } from "../../lib/errno.ts";
import { failedPrecondition, invalid, messageOf, SwarmError } from "../../lib/errors.ts";
import type { Scope } from "../../lib/scope.ts";
import { readJsonIfSound } from "../../lib/stored-json.ts";
import { briefDuration, NS_PER_MS } from "../../lib/units.ts";
import type { FreezeWork } from "../../proto/generated.ts";
import { removeAll, runTool, syncDisk } from "../data/tool.ts";

/** The `cp` of a swarmd that was killed may still be filling a clone. */
const REMOVAL = { tries: 10, delayMs: 500 } as const;

/** A pause is reported when it has lasted this long. A shorter one, as for `docker commit`, only delays the task's clients. */
export const PAUSE_WAIT_MS = 5_000;

interface Volume {
  readonly name: string;
  /** The directory with its data; empty if it is a file system, or belongs to a plugin. */
  readonly path: string;
}

export interface Pause {
  /** Aborts with the cause, before the tasks are resumed. */
  readonly signal: AbortSignal;
  /** Throws unless the tasks have been paused all the time until now. */
  verify(): Promise<void>;
  /** Returns when the tasks run again. They are resumed even if `signal` aborts. */
  end(signal: AbortSignal): Promise<void>;
}

/** A way to copy a volume quickly. Both functions throw where they do not work. */
export interface Cloner {
  /** Checks that the volume at `from` can be cloned to `data` in the directory `into`, and makes that fast. */
  prepare(from: string, into: string, signal: AbortSignal): Promise<void>;
  clone(from: string, to: string, signal: AbortSignal): Promise<void>;
}

/** Reflinks by GNU cp. */
export const systemReflinks: Cloner = {
  async prepare(from, into, signal) {
    // The cp of uutils can lose the owners of directories, and that of BusyBox loses extended attributes.
    if (!(await runTool(["cp", "--version"], signal)).includes("GNU coreutils"))
      throw failedPrecondition("its cp is not GNU cp");
    // Without reflinks, cp would still go through all files before it fails.
    await writeFile(join(into, "probe"), "probe");
    await copyFile(join(into, "probe"), join(into, "copy"), constants.COPYFILE_FICLONE_FORCE);
    // Cloning a file waits until it is on disk.
    await syncDisk(from, signal);
  },
  async clone(from, to, signal) {
    await runTool(["cp", "-a", "--reflink=always", "-T", "--", from, to], signal);
  },
};

export interface FreezesModules extends Pick<BaseModules, "clock" | "log"> {
  readonly reflinks: Cloner;
  /** Pauses the tasks until `signal` aborts at the latest. */
  readonly pause: (work: FreezeWork, signal: AbortSignal) => Promise<Pause>;
}

/** For a freeze that may clone volumes by copying their files (`may_copy`). */
export interface Copying {
  /** Is used where reflinks do not work. */
  readonly copies: Cloner;
  /** Resolves when the tasks may be paused. */
  readonly onPrepared: () => Promise<void>;
}

/** A volume at the moment of a freeze. What was read counts only if `verify` succeeds afterwards. */
export interface Frozen extends Pick<Pause, "signal" | "verify"> {
  /** The directory to read instead of the volume. */
  readonly clone?: string;
}

/** The JSON files that an earlier swarmd has left in `dir`, by their paths. A power failure may have truncated some. */
export function notesIn<T>(dir: string): readonly (readonly [string, T])[] {
  const names = tryOr(() => readdirSync(dir), [], "ENOENT").filter((one) => one.endsWith(".json"));
  return names.flatMap((name) => {
    const note = readJsonIfSound<T>(join(dir, name));
    return note === undefined ? [] : [[join(dir, name), note] as const];
  });
}

/** A clone is beside the volume's data, so it is on the same file system, and goes when the volume is removed. */
const cloneDir = (id: string, { path }: Volume): string => join(dirname(path), `skep-clone-${id}`);

function tooLong({ limitNs }: FreezeWork): SwarmError {
  const text = `the volumes were not read within the ${briefDuration(limitNs)} for which the task may be paused, so it was resumed. Keep them on XFS or Btrfs, which can clone them, or on a disk with room for a copy. Or else save a volume with --stop, and give a schedule skep.backup.stop, a dump, or a higher skep.backup.pause-limit (for the swarm's: swarm update --backup-pause-limit)`;
  return new SwarmError("deadline", text, { details: { reason: "pause-too-long" } });
}

export class Freezes {
  readonly #dir: string;
  readonly #modules: FreezesModules;
  readonly #open = new Map<string, ReadonlyMap<string, Frozen>>();

  /** Begins to remove the clones that the notes in `dir` name. */
  constructor(dir: string, modules: FreezesModules, scope: Scope) {
    this.#dir = dir;
    this.#modules = modules;
    for (const [note, clones] of notesIn<readonly string[]>(dir))
      scope.run(() => this.#removeClones(note, clones, scope.signal));
  }

  /** Keeps the volumes fixed while `during` runs, which is told whether the tasks run again. Leaves nothing behind. */
  async hold(
    work: FreezeWork,
    volumes: readonly Volume[],
    during: (isCloned: boolean) => Promise<void>,
    signal: AbortSignal,
    copying?: Copying,
  ): Promise<void> {
    const { id } = work;
    const { clock, reflinks } = this.#modules;
    if (!/^\w+$/.test(id) || this.#open.has(id)) throw invalid("a freeze needs an id of its own");
    const note = join(this.#dir, `${id}.json`);
    // Clone only if every volume has a data directory of its own: Skep does not write to a directory that a volume
    // binds, or beside it.
    const clones = volumes.every(({ path }) => path) ? volumes.map((one) => cloneDir(id, one)) : [];
    const cloneOf = (volume: Volume): string => join(cloneDir(id, volume), "data");
    try {
      await mkdir(this.#dir, { recursive: true, mode: 0o700 });
      await replaceFile(note, JSON.stringify(clones));
      let cloner: Cloner | undefined;
      for (const one of clones.length > 0 ? [reflinks, copying?.copies] : []) {
        if (cloner || !one) break;
        const works = await this.#worksForAll(volumes, async (volume) => {
          await mkdir(cloneDir(id, volume), { recursive: true, mode: 0o700 });
          await one.prepare(volume.path, cloneDir(id, volume), signal);
        });
        if (works) cloner = one;
      }
      await copying?.onPrepared();
      using limit = realDeadline(clock, work.limitNs / NS_PER_MS, signal, tooLong(work));
      const pause = await this.#modules.pause(work, limit.signal);
      try {
        const isCloned =
          cloner !== undefined &&
          (await this.#worksForAll(volumes, (volume) =>
            cloner.clone(volume.path, cloneOf(volume), pause.signal),
          ));
        await pause.verify();
        if (isCloned) await pause.end(signal);
        // The clones are removed when the freeze ends, perhaps while they are read.
        const frozen = (volume: Volume): Frozen => {
          const verify = async (): Promise<void> => void this.get(id, volume.name);
          return isCloned ? { clone: cloneOf(volume), signal, verify } : pause;
        };
        this.#open.set(id, new Map(volumes.map((one) => [one.name, frozen(one)])));
        await during(isCloned);
      } finally {
        this.#open.delete(id);
        await pause.end(signal);
      }
    } finally {
      await this.#removeClones(note, clones, signal);
    }
  }

  /** Throws `aborted` unless the freeze is open, and includes the volume. */
  get(id: string, volume: string): Frozen {
    const frozen = this.#open.get(id)?.get(volume);
    if (frozen) return frozen;
    const text = `the pause was interrupted before volume ${volume} was read, as by a restart of swarmd: try again`;
    throw new SwarmError("aborted", text);
  }

  async #worksForAll(
    volumes: readonly Volume[],
    step: (volume: Volume) => Promise<void>,
  ): Promise<boolean> {
    try {
      for (const volume of volumes) await step(volume);
      return true;
    } catch (error) {
      this.#modules.log.debug({ reason: messageOf(error) }, "volumes cannot be cloned");
      return false;
    }
  }

  async #removeClone(clone: string, signal: AbortSignal): Promise<void> {
    for (let count = 1; ; count++)
      try {
        return await removeAll(clone, signal);
      } catch (error) {
        if (count === REMOVAL.tries) throw error;
        await sleep(this.#modules.clock, REMOVAL.delayMs, signal);
      }
  }

  /** After a failure the note stays, for the next swarmd. */
  async #removeClones(note: string, clones: readonly string[], signal: AbortSignal): Promise<void> {
    try {
      for (const clone of clones) await this.#removeClone(clone, signal);
      await rm(note, { force: true });
    } catch (error) {
      this.#modules.log.warn({ err: error }, "the clone of a volume could not be removed");
    }
  }
}
