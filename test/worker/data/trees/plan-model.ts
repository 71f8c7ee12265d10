/** The rules of `worker/data/trees/plan.ts`, for lists that fit into maps. */
import { isDirectory, looksSame, type Entry } from "../../../../worker/data/trees/listing.ts";
import { parentOf } from "../../../../worker/data/trees/path-order.ts";
import type { Held } from "../../../../worker/data/trees/plan.ts";

interface Plan {
  readonly kept: readonly Held[];
  readonly wanted: readonly Entry[];
}

function distinct<T extends Entry>(files: readonly T[]): readonly T[] {
  const groups = new Set<string>();
  return files.filter(({ group }) => group === "" || (!groups.has(group) && groups.add(group)));
}

export function planPass(
  listing: readonly Entry[],
  held: ReadonlyMap<string, Held>,
  followsRenames: boolean,
): Plan {
  const key = listing[0]?.sum === undefined ? "stamp" : "sum";
  const movable = followsRenames ? [...held.values()] : [];
  const byKey = new Map(movable.map((one) => [one[key], one]));
  const kept = new Map<string, Held>();
  const lacking: Entry[] = [];
  for (const entry of listing) {
    const same = [held.get(entry.path), byKey.get(entry[key])].find(
      (one) => one && entry[key] && one[key] === entry[key] && looksSame(one, entry),
    );
    if (!same) lacking.push(entry);
    else {
      // Each further use would be a copy of its own on the backup node, which is slower than to fetch the file.
      if (same.path !== entry.path) byKey.delete(entry[key]);
      const at = same.at ?? same.path;
      const place = { pass: same.pass, at: at === entry.path ? undefined : at };
      kept.set(entry.path, { ...entry, sum: same.sum, ...place });
    }
  }
  for (const { path } of lacking) for (let up = parentOf(path); kept.delete(up);) up = parentOf(up);
  const keptGroups = new Set([...kept.values()].map(({ group }) => group));
  const isWanted = ({ path, group }: Entry): boolean =>
    !kept.has(path) && (group === "" || !keptGroups.has(group));
  return { kept: [...kept.values()], wanted: distinct(listing.filter(isWanted)) };
}

interface Fetched {
  /** What is in the directory of the pass. */
  readonly arrived: ReadonlyMap<string, Entry>;
  /** From before the pass. */
  readonly held: ReadonlyMap<string, Held>;
  readonly pass: number;
  readonly keepsStamps: boolean;
  /** Whether a file that has not arrived may still exist, so that its older version stays. @default false */
  readonly keepsOlder?: boolean;
}

/** What the backup node has of `listing` after a pass, in the same order. Like the listing, it is a tree. */
export function heldAfter(
  listing: readonly Entry[],
  { kept, wanted }: Plan,
  { arrived, held, pass, keepsStamps, keepsOlder }: Fetched,
): { readonly held: readonly Held[]; readonly changed: number; readonly vanished: number } {
  const byPath = new Map(kept.map((one) => [one.path, one]));
  let changed = 0;
  for (const entry of wanted) {
    const file = arrived.get(entry.path);
    const old = held.get(entry.path);
    if (file && isDirectory(file) === isDirectory(entry)) {
      const isSame = looksSame(file, entry);
      const { type, size, mtime } = file;
      const stamp = isSame && keepsStamps ? entry.stamp : "";
      const usedBytes = isSame ? Math.min(size, entry.usedBytes) : file.usedBytes;
      byPath.set(entry.path, { ...entry, type, size, usedBytes, mtime, stamp, pass });
      changed += Number(!isSame);
    } else if (old && isDirectory(old) && isDirectory(entry)) {
      // It was renamed after the scan. The files that were in it then must not be lost.
      byPath.set(entry.path, { ...old, stamp: "" });
      changed++;
    } else if (keepsOlder && !file && old?.type === "f" && entry.type === "f") {
      // A file of a damaged set has no checksum, and must not be shared unread.
      if (old.pass === 0 && !old.sum) continue;
      byPath.set(entry.path, { ...old, group: entry.group, stamp: "" });
      changed++;
    }
  }
  const byGroup = new Map(distinct([...byPath.values()]).map((one) => [one.group, one]));
  const directories = new Set([""]);
  const all = listing.flatMap((entry): Held | readonly Held[] => {
    const { path, group } = entry;
    const first = group === "" ? byPath.get(path) : byGroup.get(group);
    if (!first || !directories.has(parentOf(path))) return [];
    if (isDirectory(first)) directories.add(path);
    return first.path === path ? first : { ...first, path, at: first.at ?? first.path };
  });
  return { held: all, changed, vanished: listing.length - all.length };
}
