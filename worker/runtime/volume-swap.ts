/**
 * Replaces the data of a volume so that a kill or a power cut leaves all of the old or all of the new data.
 *
 * 1. An empty directory is made beside the volume's data directory. It has the name of the volume that will keep the old
 *    data, and marks the swap as unfinished.
 * 2. That volume is created.
 * 3. The old data is renamed to the marker.
 * 4. The new data is renamed into its place. This commits the swap.
 * 5. The marker is renamed to the data directory of the volume from step 2.
 *
 * The old data is never inside the incoming volume, and between 3 and 4 the volume has no data directory that a task
 * could mount.
 */
import fs from "node:fs";
import { basename, dirname, join } from "node:path";
import { syncPath, syncPathSync } from "../../lib/durable-file.ts";
import { isErrnoException } from "../../lib/errno.ts";
import { SwarmError } from "../../lib/errors.ts";
import { Limit } from "../../lib/limit.ts";
import { incomingName, isReplacedName, replacedName } from "../../contract/local-volume.ts";
import { convertInterruptedSwap } from "../conversions.ts";
import type { StoredVolume, VolumeStore } from "./node-data.ts";

/** Names of replaced volumes have a resolution of one second. */
const NAME_STEP_MS = 1_000;

export interface SwapModules {
  readonly store: VolumeStore;
  readonly signal: AbortSignal;
  /** @default the real disk */
  readonly disk?: Pick<typeof fs, "mkdirSync" | "renameSync" | "rmdirSync">;
}

type Directory = Pick<StoredVolume, "name" | "path">;

/** A swap in progress must not be mistaken for an interrupted one. */
const swaps = new Limit(1);

export function hasEntries(path: string): boolean {
  if (!fs.existsSync(path)) return false;
  const directory = fs.opendirSync(path);
  try {
    return directory.readSync() !== null;
  } finally {
    directory.closeSync();
  }
}

/** A directory that cannot be read may have data. */
export async function isKnownEmpty(path: string): Promise<boolean> {
  try {
    for await (const _ of await fs.promises.opendir(path, { bufferSize: 1 })) return false;
    return true;
  } catch (error) {
    if (isErrnoException(error)) return false;
    throw error;
  }
}

/** Calls `remove` if the data directory `path` is empty. No swap fills it meanwhile. */
export function removeIfEmpty(
  path: string,
  remove: () => Promise<unknown>,
  signal: AbortSignal,
): Promise<void> {
  return swaps.run(async () => {
    if ((await isKnownEmpty(path)) && !isUnsettled(path)) await remove();
  }, signal);
}

function markersOf(path: string): readonly string[] {
  const parent = dirname(path);
  const names = fs.existsSync(parent) ? fs.readdirSync(parent) : [];
  return names.filter(isReplacedName).map((name) => join(parent, name));
}

/** Restores a volume's old data if a swap was interrupted before its commit. Call it before mounting `path`. */
export function undoInterruptedSwap(path: string, disk: SwapModules["disk"] = fs): void {
  if (fs.existsSync(path)) return;
  const marker = markersOf(path).find(hasEntries);
  if (!marker) return convertInterruptedSwap(path, disk);
  disk.renameSync(marker, path);
  syncPathSync(dirname(path));
  disk.mkdirSync(marker);
}

async function pathOf(name: string, { store, signal }: SwapModules): Promise<string> {
  const [found] = await store.list(name, signal);
  return found?.path ?? "";
}

async function settle(path: string, modules: SwapModules): Promise<void> {
  const { store, signal, disk = fs } = modules;
  undoInterruptedSwap(path, disk);
  for (const marker of markersOf(path)) {
    const name = basename(marker);
    if (hasEntries(marker)) {
      await store.create(name, {}, signal);
      const kept = await pathOf(name, modules);
      disk.renameSync(marker, kept);
      await syncPath(dirname(kept));
    } else {
      if (!hasEntries(await pathOf(name, modules))) await store.remove(name, signal);
      disk.rmdirSync(marker);
    }
    await syncPath(dirname(path));
  }
}

/** Completes or undoes an interrupted swap of the volume `name`, if there is one. */
export async function settleSwap(name: string, modules: SwapModules): Promise<void> {
  const path = await pathOf(name, modules);
  if (path !== "") await swaps.run(() => settle(path, modules), modules.signal);
}

/**
 * Lists volumes, after completing or undoing swaps that a kill interrupted. Only volumes that have an incoming volume
 * (`NAME.skep-incoming`, which receives the new data) are checked, since an interrupted move or restore leaves one behind.
 */
export async function listSettled(
  name: string,
  modules: SwapModules,
): Promise<readonly StoredVolume[]> {
  const { store, signal } = modules;
  const found = await store.list(name, signal);
  const names = new Set(found.map((one) => one.name));
  const open = found.filter(
    (one) => one.path !== "" && names.has(incomingName(one.name)) && isUnsettled(one.path),
  );
  if (open.length === 0) return found;
  // The next step on such a volume tries again, and reports the error. The other volumes must still be listed.
  await Promise.allSettled(open.map(({ path }) => swaps.run(() => settle(path, modules), signal)));
  return store.list(name, signal);
}

function isUnsettled(path: string): boolean {
  return fs.existsSync(dirname(path)) && (!fs.existsSync(path) || markersOf(path).length > 0);
}

async function freeName(name: string, nowMs: number, modules: SwapModules): Promise<string> {
  const { store, signal } = modules;
  const taken = new Set((await store.list("", signal)).map((one) => one.name));
  let atMs = nowMs;
  while (taken.has(replacedName(name, atMs))) atMs += NAME_STEP_MS;
  return replacedName(name, atMs);
}

async function swapKeeping(
  { name, path }: Directory,
  { from, nowMs }: { readonly from: string; readonly nowMs: number },
  modules: SwapModules,
): Promise<string> {
  const { store, signal, disk = fs } = modules;
  const kept = await freeName(name, nowMs, modules);
  const marker = join(dirname(path), kept);
  disk.mkdirSync(marker);
  try {
    await store.create(kept, {}, signal);
    signal.throwIfAborted();
    // No pause between these steps, so that no task can start in between.
    disk.renameSync(path, marker);
    disk.renameSync(from, path);
    await syncPath(dirname(path));
  } finally {
    await settle(path, modules);
  }
  return kept;
}

/**
 * Makes the directory `from`, which is already flushed to disk, the data of `volume`.
 * @returns the name of the volume that has the old data now; empty if there was none
 */
export function swapData(
  volume: Directory,
  from: string,
  nowMs: number,
  modules: SwapModules,
): Promise<string> {
  const { disk = fs, signal } = modules;
  return swaps.run(async () => {
    if (!fs.existsSync(from))
      throw new SwarmError("not-found", `there is no new data for volume ${volume.name}`);
    if (hasEntries(volume.path)) return swapKeeping(volume, { from, nowMs }, modules);
    disk.renameSync(from, volume.path);
    await syncPath(dirname(volume.path));
    return "";
  }, signal);
}
