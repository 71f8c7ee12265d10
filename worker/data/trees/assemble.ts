/** Builds a tree from the previous set and the passes of a draft. No file is changed: each is linked, or else copied. */
import { join } from "node:path";
import { invalid, SwarmError } from "../../../lib/errors.ts";
import { groupBy } from "../../../lib/group-by.ts";
import { activityOf } from "../activity.ts";
import { link, lstat, mkdir } from "../backup-disk.ts";
import { syncDisk } from "../tool.ts";
import type { Draft, DraftState } from "./draft.ts";
import { inBatches, isDirectory, nameOf, pathIn, type Entry } from "./listing.ts";
import { copyNamed } from "./named-files.ts";
import { bytesOf, distinct, type Held } from "./plan.ts";
import { sumsOf } from "./sums.ts";

/** Below the limits of ext4 (65,000) and Btrfs. A file that would get more links is copied. */
const LINKS_MAX = 30_000;

export interface Assembly {
  readonly draft: Draft;
  readonly state: DraftState;
  /** The new directory for the files. */
  readonly data: string;
  readonly mustHaveRoom: (bytes: number, count: number) => Promise<void>;
  readonly signal: AbortSignal;
}

/** Links the files into their directories. Returns the size of those that no earlier set has. */
async function linkFiles(files: readonly Held[], assembly: Assembly): Promise<number> {
  const { draft, state, data, mustHaveRoom, signal } = assembly;
  const groups = groupBy(
    files.filter(({ group }) => group !== ""),
    ({ group }) => group,
  );
  const taken = new Set<bigint>();
  const crowded: Held[] = [];
  let addedBytes = 0;
  const linkAll = async (file: Held, from: Buffer): Promise<void> => {
    for (const { path } of groups.get(file.group) ?? [file]) await link(from, pathIn(data, path));
  };
  await inBatches(
    distinct(files),
    async (file) => {
      const from = draft.placeOf(file, state);
      const { ino, nlink } = await lstat(from, { bigint: true });
      const links = Number(nlink) + (groups.get(file.group)?.length ?? 1);
      // Two files that are separate in the volume must not become links of each other.
      if (taken.has(ino) || links > LINKS_MAX) return void crowded.push(file);
      taken.add(ino);
      if (file.pass > 0 && nlink === 1n) addedBytes += file.usedBytes;
      await linkAll(file, from);
    },
    signal,
  );
  await mustHaveRoom(bytesOf(crowded), crowded.length);
  // Each round has each origin once.
  for (let left = crowded, round = 0; left.length > 0; round++) {
    const pass = left[0]?.pass ?? 0;
    const now = new Map(
      left.filter((one) => one.pass === pass).map((one) => [one.at ?? one.path, one]),
    );
    const to = join(draft.dir, `copies-${round}`);
    const origins = [...now].map(([path, file]) => ({ ...file, path }));
    await copyNamed(origins, { from: draft.rootOf(pass, state), to }, signal);
    for (const [path, file] of now) await linkAll(file, pathIn(to, path));
    left = left.filter((one) => now.get(one.at ?? one.path) !== one);
  }
  return crowded.reduce((sum, { usedBytes }) => sum + usedBytes, addedBytes);
}

/**
 * Returns the index of the tree, which is on disk by then.
 * @throws SwarmError `invalid` if the files have come from a stored set, and differ from its checksums
 */
export async function assemble(
  assembly: Assembly,
): Promise<{ readonly index: readonly Entry[]; readonly addedBytes: number }> {
  const { draft, state, data, mustHaveRoom, signal } = assembly;
  const held = await draft.held();
  const directories = held.filter(isDirectory);
  await mustHaveRoom(bytesOf(directories), directories.length);
  for (const { path } of directories) {
    await mkdir(pathIn(data, path), { mode: 0o700 });
    activityOf(signal)?.step();
  }
  const addedBytes = await linkFiles(
    held.filter((one) => !isDirectory(one)),
    assembly,
  );
  // The directories get their owners, attributes and times last. A later pass has the newer ones.
  for (let pass = 1; pass <= state.passes; pass++) {
    const own = directories.filter((one) => one.pass === pass);
    if (own.length > 0) await copyNamed(own, { from: draft.rootOf(pass, state), to: data }, signal);
  }
  const [sums] = await Promise.all([
    sumsOf(
      data,
      held.filter(({ pass }) => pass > 0),
      draft.dir,
      signal,
    ),
    syncDisk(data, signal),
  ]);
  const index = held.map(({ pass, ...entry }) => {
    const sum = pass === 0 ? entry.sum : sums.get(entry.path);
    const name = (): string => nameOf(entry.path);
    if (!sum) throw new SwarmError("aborted", `${name()} cannot be read back: check the disk`);
    if (entry.sum && entry.sum !== sum)
      throw invalid(`the backup that was copied is damaged: ${name()} differs from its checksum`);
    return { ...entry, at: undefined, sum };
  });
  return { index, addedBytes };
}
