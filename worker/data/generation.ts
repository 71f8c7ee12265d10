/**
 * Notes beside a volume at which version of the swarm's state each replica has last started on it. If that state goes back
 * in time, only the disks know this; if a disk does, its notes are lower than the records. Like the volume's id, a note is the target of a symlink.
 */
import { readdir, readlink, rename, rm, symlink } from "node:fs/promises";
import { dirname, join } from "node:path";
import { abortable } from "../../lib/abort.ts";
import type { BaseModules } from "../../lib/base-modules.ts";
import { deadline } from "../../lib/deadline.ts";
import { syncPath } from "../../lib/durable-file.ts";
import { onErrno } from "../../lib/errno.ts";
import { messageOf } from "../../lib/errors.ts";
import { replicaKey, replicaOfTask } from "../../model/data/volume-copies.ts";
import { highestOf } from "../../model/data/volume-generations.ts";
import {
  nodeScopeOf,
  volumeAt,
  volumeRuntime,
  volumeSources,
} from "../../model/data/volume-mounts.ts";
import { Interruption, type NodeVolume, type Task } from "../../proto/generated.ts";
import { interrupted } from "../runtime/interruption.ts";
import type { VolumeStore } from "../runtime/node-data.ts";

/** A link's name is this and `SERVICE.SLOT`. Another format gets another name. */
const PREFIX = "skep-generation.";
/** Stands for a replica in the note of a move or a restore that has filled the volume. */
export const FILLED = ".0";
/** A volume keeps the latest notes. Each one-off task has a name of its own. */
const NOTES_MAX = 64;
const NOTE_MS_MAX = 10_000;

/** The generations beside the data directory `path`, by `service.slot`. */
export async function generationsOf(path: string): Promise<Record<string, number>> {
  const generations: Record<string, number> = {};
  const names = path === "" ? [] : await readdir(dirname(path)).catch(onErrno([]));
  for (const name of names.filter((one) => one.startsWith(PREFIX))) {
    const generation = Number(await readlink(join(dirname(path), name)).catch(onErrno("")));
    if (generation > 0) generations[name.slice(PREFIX.length)] = generation;
  }
  return generations;
}

/** The generation to note at `version`. It rises even if the swarm's state has gone back, and its versions recur. */
export function nextGeneration(notes: NodeVolume["generations"], version: number): number {
  return Math.max(version, highestOf(notes) + 1);
}

/** Notes the start of a replica, or {@link FILLED}, beside the data directory `path`. */
export async function writeNote(path: string, key: string, version: number): Promise<void> {
  const publish = await prepareNote(path, key, version);
  await publish();
}

/** Takes the disk space for a note. The note counts only once the returned function has given it its name. */
export async function prepareNote(
  path: string,
  key: string,
  version: number,
): Promise<() => Promise<void>> {
  const linkOf = (replica: string): string => join(dirname(path), `${PREFIX}${replica}`);
  const notes = await generationsOf(path);
  const newestFirst = Object.entries(notes).sort(([, a], [, b]) => b - a);
  for (const [replica] of newestFirst.slice(NOTES_MAX)) await rm(linkOf(replica), { force: true });
  const next = join(dirname(path), `skep-next.${key}`);
  await rm(next, { force: true });
  await symlink(String(nextGeneration(notes, version)), next);
  return async () => {
    await rename(next, linkOf(key));
    await syncPath(dirname(path));
  };
}

/** Throws if the volume is older than the task expects. That is no failure of the task, and it is replaced. */
export function mustBeCurrent(task: Task, name: string, notes: NodeVolume["generations"]): void {
  if (highestOf(notes) >= (task.volumeGenerations[name] ?? 0)) return;
  const text = `volume ${name} is missing on this node, or may not be the latest copy`;
  throw interrupted(Interruption.NODE, text);
}

/** Checks the task's volumes, before the runtime creates those that are missing. */
export async function checkGenerations(
  task: Task,
  stores: readonly VolumeStore[],
  signal: AbortSignal,
): Promise<void> {
  const store = stores.find(({ runtime }) => runtime === volumeRuntime(task.spec));
  if (!store) return;
  for (const name of Object.keys(task.volumeGenerations)) {
    const [volume] = await store.list(name, signal);
    mustBeCurrent(task, name, await generationsOf(volume?.path ?? ""));
  }
}

/** Notes the task's start on its local volumes. If that fails, the task starts all the same. */
export async function noteGeneration(
  task: Task,
  stores: readonly VolumeStore[],
  { clock, log }: Pick<BaseModules, "clock" | "log">,
  signal: AbortSignal,
): Promise<void> {
  // The data of a global service never changes its node.
  for (const source of task.slot === 0 ? [] : volumeSources(task.spec)) {
    const { runtime, name } = volumeAt(source, task, nodeScopeOf(undefined));
    const store = stores.find((one) => one.runtime === runtime);
    if (!store || name === "") continue;
    using limit = deadline(clock, NOTE_MS_MAX, signal);
    try {
      const [volume] = await store.list(name, limit.signal);
      const key = replicaKey(replicaOfTask(task));
      const version = task.meta?.version?.index ?? 0;
      if (volume?.path) await abortable(writeNote(volume.path, key, version), limit.signal);
    } catch (error) {
      signal.throwIfAborted();
      log.warn({ volume: name, reason: messageOf(error) }, "a volume's generation was not noted");
    }
  }
}
