/** How restic must look for changes so that it misses none, and which files it then reads. Changes nothing. */
import type { Head } from "../../../contract/offsite/tree-copy.ts";
import type { Detection } from "../../../programs/restic.ts";
import { looksSame, nameOf, type Entry } from "./listing.ts";
import { bytesOf, distinct } from "./plan.ts";

/** restic reads holes, and each name of a file. The limit is `bytes`, and `times` the size on disk. */
const READ_MAX = { bytes: 2 ** 30, times: 4 };
/** The years 1 to 9999. restic changes other times, and would read such a file again and again. */
const SECONDS = { min: -62_135_596_800, max: 253_402_300_799 };

export type PlannedFile = Omit<Head, "head" | "parts">;

export interface OffsitePlan {
  readonly detection: Detection;
  /** In the order of the archive. */
  readonly files: readonly PlannedFile[];
  /** Those that must be verified, because restic reads them or the parent lacks their headers. Each has all its names. */
  readonly fresh: readonly Entry[];
}

/** The bytes of all names of all regular files. */
export function contentBytes(index: readonly Entry[]): number {
  return index.reduce((sum, { type, size }) => sum + (type === "f" ? size : 0), 0);
}

/** Why an archive suits the set better; empty if it does not. */
export function obstacleIn(index: readonly Entry[]): string {
  if (contentBytes(index) > READ_MAX.bytes + READ_MAX.times * bytesOf(distinct(index)))
    return "it consists mostly of holes or hard links, which restic would read in full";
  const odd = index.find(({ mtime }) => Number(mtime) < SECONDS.min || Number(mtime) > SECONDS.max);
  return odd ? `restic cannot store the time of ${nameOf(odd.path)}` : "";
}

/** Depth first: a zero sorts before every byte of a name. */
function inArchiveOrder(index: readonly Entry[]): readonly Entry[] {
  return index
    .map((entry) => ({ entry, key: entry.path.replaceAll("/", "\0") }))
    .sort((a, b) => (a.key < b.key ? -1 : 1))
    .map(({ entry }) => entry);
}

/**
 * The checksums say what has changed. restic gets the weakest test that finds all of that, so a parent from another keeper
 * serves too. Inode numbers are compared, not trusted, because they are used again.
 * @param inodes the present inode of each path
 * @param parent the files of the parent snapshot by their paths; empty if there is none
 */
export function planOffsite(
  index: readonly Entry[],
  inodes: ReadonlyMap<string, string>,
  parent: ReadonlyMap<string, PlannedFile>,
): OffsitePlan {
  const entries = inArchiveOrder(index);
  const hasSameInode = ({ path }: Entry): boolean => parent.get(path)?.inode === inodes.get(path);
  const disguised = entries.filter((entry) => {
    const old = parent.get(entry.path);
    return (
      entry.type === "f" && old && old.sum !== entry.sum && looksSame(entry, { ...entry, ...old })
    );
  });
  let detection: Detection = disguised.length === 0 ? "times" : "inodes";
  if (parent.size === 0 || disguised.some(hasSameInode)) detection = "none";
  const firstNames = new Map<string, string>();
  const freshFiles = new Set<string>();
  const files = entries.map((entry) => {
    const { path, type, size, mtime, group, sum = "" } = entry;
    const linksTo = firstNames.get(group);
    if (group !== "" && linksTo === undefined) firstNames.set(group, path);
    const old = parent.get(path);
    const isRead = detection === "none" || (detection === "inodes" && !hasSameInode(entry));
    if (isRead || old?.sum !== sum || old.linksTo !== linksTo) freshFiles.add(linksTo ?? path);
    return { path, type, size, mtime, sum, inode: inodes.get(path) ?? "", linksTo };
  });
  const fresh = entries.filter(({ path, group }) => freshFiles.has(firstNames.get(group) ?? path));
  return { detection, files, fresh };
}
