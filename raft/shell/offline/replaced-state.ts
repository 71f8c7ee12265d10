import { constants, existsSync, readdirSync } from "node:fs";
import { cp, readdir, rename, rm } from "node:fs/promises";
import path from "node:path";
import type { Clock } from "../../../lib/clock.ts";
import { syncPath } from "../../../lib/durable-file.ts";
import { isErrnoException } from "../../../lib/errno.ts";
import { SwarmError } from "../../../lib/errors.ts";
import { fileTime } from "../../../lib/units.ts";

/** How many replaced states are kept; the oldest are removed first. */
export const REPLACED_STATES_MAX = 3;

/** Path of the new state until it replaces the old one. */
const unfinished = (directory: string): string => `${directory}.new`;
const replacedPrefix = (directory: string): string => `${path.basename(directory)}.replaced-`;

/** Replaced states of `directory`, oldest first. They are in the same parent directory. */
export function replacedStates(directory: string): readonly string[] {
  const parent = path.dirname(directory);
  if (!existsSync(parent)) return [];
  const prefix = replacedPrefix(directory);
  const names = readdirSync(parent).filter((name) => name.startsWith(prefix));
  return names.toSorted().map((name) => path.join(parent, name));
}

/**
 * Replaces a stopped member's state by a copy of the state in `source`, changed by `repair`. The old state is kept
 * next to it. If this is interrupted, by a full disk or a kill, the next start still finds one complete state, once
 * {@link settleState} has run.
 * @returns the result of `repair`, and the new path of the old state
 * @throws SwarmError `exhausted` when there is no room for another copy; then nothing has changed
 */
export async function replaceState<T>(
  directory: string,
  clock: Pick<Clock, "now">,
  repair: (copy: string) => Promise<T>,
  source: string = directory,
): Promise<{ readonly result: T; readonly replaced: string }> {
  const copy = unfinished(directory);
  await rm(copy, { recursive: true, force: true });
  let result: T;
  try {
    await cp(source, copy, { recursive: true, mode: constants.COPYFILE_FICLONE });
    result = await repair(copy);
    await syncAll(copy);
  } catch (error) {
    await rm(copy, { recursive: true, force: true });
    if (!isErrnoException(error, "ENOSPC", "EDQUOT")) throw error;
    const text =
      `there is no room for another copy of the state in ${directory}, which has not changed: free as much ` +
      "space as it uses, and try again";
    throw new SwarmError("exhausted", text, { cause: error });
  }
  const replaced = await moveAside(directory, clock);
  await rename(copy, directory);
  await syncPath(path.dirname(directory));
  await removeOldest(directory, replaced);
  return { result, replaced };
}

/**
 * Restores the state that was replaced last; the current one is kept next to it.
 * @returns the old path of the restored state, and the new path of the current one
 * @throws SwarmError `not-found` when none was replaced, else as {@link replaceState}
 */
export async function undoReplacement(
  directory: string,
  clock: Pick<Clock, "now">,
): Promise<{ readonly restored: string; readonly replaced: string }> {
  const restored = replacedStates(directory).at(-1);
  if (restored === undefined)
    throw new SwarmError(
      "not-found",
      `there is no replaced state next to ${directory}: nothing to undo`,
    );
  const { replaced } = await replaceState(directory, clock, () => Promise.resolve(), restored);
  return { restored, replaced };
}

/**
 * Moves a stopped member's state aside, so that the next start begins without one.
 * @returns its new path
 */
export async function setStateAside(directory: string, clock: Pick<Clock, "now">): Promise<string> {
  await rm(unfinished(directory), { recursive: true, force: true });
  const replaced = await moveAside(directory, clock);
  await removeOldest(directory, replaced);
  return replaced;
}

/**
 * Completes an interrupted replacement: with the new state if the old one was already moved aside, otherwise with
 * the old one.
 */
export async function settleState(directory: string): Promise<void> {
  const copy = unfinished(directory);
  if (!existsSync(copy)) return;
  if (existsSync(directory)) await rm(copy, { recursive: true, force: true });
  else await rename(copy, directory);
}

/** Removes a member's state and all states that it has replaced. */
export async function removeStates(directory: string): Promise<void> {
  for (const each of [directory, unfinished(directory), ...replacedStates(directory)])
    await rm(each, { recursive: true, force: true });
}

async function moveAside(directory: string, clock: Pick<Clock, "now">): Promise<string> {
  const name = `${replacedPrefix(directory)}${fileTime(clock.now())}`;
  const parent = path.dirname(directory);
  let replaced = path.join(parent, name);
  for (let i = 2; existsSync(replaced); i++) replaced = path.join(parent, `${name}-${i}`);
  await rename(directory, replaced);
  await syncPath(parent);
  return replaced;
}

/** Removes the oldest replaced states, but never `newest`, which may not sort last by name if a clock was set back. */
async function removeOldest(directory: string, newest: string): Promise<void> {
  const others = replacedStates(directory).filter((each) => each !== newest);
  for (const each of others.slice(0, -(REPLACED_STATES_MAX - 1)))
    await rm(each, { recursive: true, force: true });
}

async function syncAll(directory: string): Promise<void> {
  for (const entry of await readdir(directory, { withFileTypes: true })) {
    const each = path.join(directory, entry.name);
    await (entry.isDirectory() ? syncAll(each) : syncPath(each));
  }
  await syncPath(directory);
}
