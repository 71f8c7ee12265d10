import { access, constants, open, realpath, stat, statfs } from "node:fs/promises";
import { dirname } from "node:path";
import { abortable } from "../../lib/abort.ts";
import { BoundedMap } from "../../lib/bounded-map.ts";
import { sleep, type Clock } from "../../lib/clock.ts";
import { isErrnoException } from "../../lib/errno.ts";
import { messageOf } from "../../lib/errors.ts";
import { afterAwake } from "../../lib/stalls.ts";
import { textOf } from "../runtime/proc.ts";
import type { Observation } from "./damper.ts";
import type { NodeConditions } from "./node-conditions.ts";
import { diskPressure, memoryPressure, type DiskState, type Supply } from "./pressure.ts";

const PERIOD_MS = 5_000;

/** A write is tried only in every so many checks, because it wakes an idle disk. */
const CHECKS_PER_WRITE = 6;

/** Creates a file without a name, which vanishes when it is closed. Node.js lacks the constant. */
const O_TMPFILE = 0o20000000 | constants.O_DIRECTORY;

/** A file system that does not respond for this long counts as failed. */
const DISK_TIMEOUT_MS = 30_000;

export interface Machine {
  /**
   * The file system of a directory. Rejects with the system's error, `EROFS` if it is read-only.
   * @param writes whether to try a write too
   */
  disk(path: string, writes?: boolean): Promise<DiskState>;
  /** Undefined if it is not known. */
  memory(): Promise<Supply | undefined>;
}

/**
 * Cache of mount points, by device and directory. Finding one takes a call for each parent directory, and each call
 * wakes two threads.
 */
const mountPoints = new BoundedMap<string, string>(100);

async function mountPointOf(path: string): Promise<string> {
  const { dev } = await stat(path);
  const key = `${dev} ${path}`;
  const known = mountPoints.get(key);
  if (known !== undefined) return known;
  let point = await realpath(path);
  while (point !== "/" && (await stat(dirname(point))).dev === dev) point = dirname(point);
  mountPoints.set(key, point);
  return point;
}

export const thisMachine: Machine = {
  async disk(path, writes) {
    const { bavail, bfree, blocks, bsize, ffree, files } = await statfs(path);
    await access(path, constants.W_OK).catch((error: unknown) => {
      // Only a read-only file system counts. Other errors are ignored, because the engine may write where this process
      // may not.
      if (isErrnoException(error, "EROFS")) throw error;
    });
    // Since Linux 6.12, an ext4 that has turned read-only after an error stays mounted as writable.
    if (writes)
      await open(path, O_TMPFILE | constants.O_WRONLY, 0o600).then(
        (file) => file.close(),
        (error: unknown) => {
          if (isErrnoException(error, "EROFS", "EIO")) throw error;
        },
      );
    return {
      mountPoint: await mountPointOf(path),
      bytes: { free: bavail * bsize, total: (blocks - bfree + bavail) * bsize },
      inodes: { free: ffree, total: files },
    };
  },
  memory() {
    const text = textOf("/proc/meminfo");
    const bytes = (name: string): number =>
      Number(new RegExp(`^${name}:\\s+(\\d+) kB`, "m").exec(text)?.[1]) * 1024;
    const supply = { free: bytes("MemAvailable"), total: bytes("MemTotal") };
    return Promise.resolve(Number.isNaN(supply.free + supply.total) ? undefined : supply);
  },
};

export interface WatchMachineModules {
  readonly machine: Machine;
  readonly conditions: Pick<NodeConditions, "observe">;
  readonly clock: Clock;
  /** The directories to check, in groups. All but the first of a group are optional. */
  readonly paths: () => readonly (readonly string[])[];
}

/** Reports the machine's resource shortages until `signal` aborts. */
export async function watchMachine(
  { machine, conditions, clock, paths }: WatchMachineModules,
  signal: AbortSignal,
): Promise<void> {
  let before: readonly Observation[] = [];
  let checks = 0;
  const look = async (path: string, isOptional: boolean): Promise<readonly Observation[]> => {
    // After the timeout, report the disk as failing but keep awaiting the call: every further hanging call would occupy
    // a thread.
    const cancel = afterAwake(clock, DISK_TIMEOUT_MS, () => {
      const hung = { reason: "disk-failing", subject: path, detail: "it does not answer" } as const;
      conditions.observe("machine", [...before, hung]);
    });
    const writes =
      checks % CHECKS_PER_WRITE === 0 || before.some(({ reason }) => reason === "disk-failing");
    try {
      return diskPressure(await abortable(machine.disk(path, writes), signal), before);
    } catch (error) {
      signal.throwIfAborted();
      const found = { subject: path, detail: messageOf(error) };
      if (isErrnoException(error, "EROFS", "EIO")) return [{ reason: "disk-failing", ...found }];
      return isOptional ? [] : [{ reason: "disk-unknown", ...found }];
    } finally {
      cancel();
    }
  };
  for (; ; checks++) {
    const found: Observation[] = [];
    for (const group of paths()) {
      for (const [at, path] of group.entries()) {
        const more = await look(path, at > 0);
        found.push(...more);
        // Its subdirectories would only report the same failure.
        if (at === 0 && more.some(({ reason }) => /^disk-(failing|unknown)$/.test(reason))) break;
      }
    }
    const memory = await machine.memory();
    signal.throwIfAborted();
    before = [...found, ...(memory ? memoryPressure(memory, before) : [])];
    conditions.observe("machine", before);
    await sleep(clock, PERIOD_MS, signal);
  }
}
