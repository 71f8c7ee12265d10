/**
 * Moves the files of an anonymous volume, the "source", into a named one. A running container keeps writing to its
 * anonymous volume, so the pending move is first noted as a link beside the named volume's data, which outlasts a
 * reboot.
 */
import { readlinkSync } from "node:fs";
import { readlink, rename, rm, symlink } from "node:fs/promises";
import { basename, dirname, join } from "node:path";
import { syncPath } from "../../lib/durable-file.ts";
import { onErrno, tryOr } from "../../lib/errno.ts";
import { Limit } from "../../lib/limit.ts";
import type { StoredVolume } from "./node-data.ts";
import { hasEntries, swapData, type SwapModules } from "./volume-swap.ts";

/** The end of a task and the start of its successor may both try. */
const takeovers = new Limit(1);

function linkOf(path: string): string {
  return join(dirname(path), "skep-source");
}

/** The data directory whose files the one at `path` is yet to get; empty if there is none. */
export function sourceOf(path: string): Promise<string> {
  return path === "" ? Promise.resolve("") : readlink(linkOf(path)).catch(onErrno(""));
}

/** Whether {@link sourceOf} would return `source`. */
export function hasSource(path: string, source: string): boolean {
  return tryOr(() => readlinkSync(linkOf(path)), "") === source;
}

export async function forgetSource(path: string): Promise<void> {
  await rm(linkOf(path), { force: true });
  await syncPath(dirname(path));
}

/** The name of the volume with that data directory. */
export function volumeNameAt(path: string): string {
  return basename(dirname(path));
}

export async function noteSource(path: string, source: string): Promise<void> {
  if ((await sourceOf(path)) === source) return;
  const next = `${linkOf(path)}.next`;
  await rm(next, { force: true });
  await symlink(source, next);
  await rename(next, linkOf(path));
  await syncPath(dirname(path));
}

/**
 * Moves the files of the volume's source into it, once no container writes to them. Files that the volume has are kept
 * under another name. The source is left without a data directory, so that its container cannot be started again.
 */
export function takeOverSource(
  volume: Pick<StoredVolume, "name" | "path">,
  nowMs: number,
  modules: SwapModules,
): Promise<void> {
  return takeovers.run(async () => {
    const source = await sourceOf(volume.path);
    if (source === "") return;
    if (hasEntries(source)) await swapData(volume, source, nowMs, modules);
    await forgetSource(volume.path);
  }, modules.signal);
}
