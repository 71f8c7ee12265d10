/**
 * Records beside each volume its "generations": the store version at which each replica last started on it. If the
 * swarm's state is rolled back, the disks still show the later starts. If a disk is rolled back, its generations are
 * lower than the records. Each note is the target of a symlink.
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

/** A link's name is this prefix plus `SERVICE.SLOT`. A new format must use another prefix. */
const PREFIX = "skep-generation.";
/** The key, in place of `SERVICE.SLOT`, under which a move or a restore notes that it has filled the volume. */
export const FILLED = ".0";
/** Only this many of the latest notes are kept, since every one-off task adds one under a new name. */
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

/** The generation to note at store `version`. It still rises if the swarm's state was rolled back, and versions repeat. */
export function nextGeneration(notes: NodeVolume["generations"], version: number): number {
  return Math.max(version, highestOf(notes) + 1);
}

/** Notes the start of a replica, or {@link FILLED}, beside the data directory `path`. */
export async function writeNote(path: string, key: string, version: number): Promise<void> {
  const publish = await prepareNote(path, key, version);
  await publish();
}

/**
 * Writes a note under a temporary name, so that a full disk fails early. The returned function renames it, which makes
 * it count.
 */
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

/** Throws if the volume is older than the task expects. The task is then replaced, and does not count as failed. */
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
  // A global service needs no notes, since its data never moves to another node.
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
