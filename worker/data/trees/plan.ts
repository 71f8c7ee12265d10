/**
 * Decides which files an rsync pass of an incremental backup has to fetch. Changes nothing. All lists are sorted by
 * path. A file's `stamp` is a change key: while it is the same, the file is unchanged.
 */
import { KeyTable } from "./key-table.ts";
import { isDirectory, looksSame, type Entry, type Listing, type Offered } from "./listing.ts";
import { Ancestors, Cursor, firstLinks, parentOf, sortByPath, sortKey } from "./path-order.ts";
import {
  filtered,
  firstIn,
  listFrom,
  mapped,
  picked,
  type List,
  type Spool,
  type Spooled,
} from "./spool.ts";
import { isSmall, MANY_FILES, type Summed } from "./sums.ts";

/**
 * A file of the volume that the backup node already has: in the previous backup, or in the directory of the pass that
 * fetched it.
 */
export interface Held extends Entry {
  /** The pass that fetched the file; 0 = the previous backup. */
  readonly pass: number;
  /** The file's path in that directory, if it differs from `path`. */
  readonly at?: string | undefined;
  /** Its checksum, if the backup node has read it in the directory of its pass. */
  readonly readSum?: string | undefined;
}

export interface Wanted extends Offered {
  /** What the backup node has at that path before the pass. */
  readonly old: Held | undefined;
}

interface Match extends Wanted {
  /** The backup node's file that is known to be the same as the entry, at this or another path. */
  readonly same: Held | undefined;
}

/** The files to fetch. The flags are indexed by position in the sender's sorted list. */
interface Choice extends Pick<Plan, "wanted"> {
  /** The directories above an entry that the backup node lacks. */
  readonly isAbove: Uint8Array;
  readonly isFetched: Uint8Array;
}

/** What a pass does with an entry of the sender's list. A further hard link of a file may be neither kept nor wanted. */
interface Step extends Wanted {
  /** The file on the backup node that is reused instead of fetching this one. */
  readonly kept: Held | undefined;
  /**
   * Whether the entry is fetched. That includes the parent directories of a fetched file, and only the first hard link
   * of each file.
   */
  readonly isWanted: boolean;
}

export interface Plan {
  readonly steps: List<Step>;
  readonly wanted: List<Wanted>;
  /** Whether the sender's files are a stored backup, and so are compared by checksum instead of stamp. */
  readonly isOfSet: boolean;
}

/** The checksums that the sender computed after its scan. A file whose checksum matches need not be fetched. */
export interface Comparison {
  readonly sums: List<Summed>;
  readonly keepsStamps: boolean;
}

/**
 * How many times faster a checksum compares a file than rsync does. The sender has to read all small files for it, so
 * it pays only if at least 1/SUMS_GAIN of the list needs a comparison.
 */
const SUMS_GAIN = 4;

type Key = "stamp" | "sum";

function isSame(one: Held | undefined, entry: Entry, key: Key): one is Held {
  return Boolean(one && entry[key] && one[key] === entry[key] && looksSame(one, entry));
}

function keptAs(entry: Entry, { sum, readSum, pass, path, at = path }: Held): Held {
  return { ...entry, sum, readSum, pass, at: at === entry.path ? undefined : at };
}

/** The checksum of the backup node's file, if it is known, and the file may be the same as `entry`. */
function sumToMatch(old: Held | undefined, entry: Entry): string | undefined {
  if (!old || !isSmall(entry) || !looksSame(old, entry)) return undefined;
  return old.pass === 0 ? old.sum : old.readSum;
}

/**
 * Whether to request a {@link Comparison}. In the last pass, while a replica is paused, it returns early if most files
 * have stamps.
 */
export async function needsSums(
  listing: Listing,
  held: Spooled<Held>,
  isLast: boolean,
): Promise<boolean> {
  let lacking = Math.max(MANY_FILES, listing.length / SUMS_GAIN);
  if (!listing.offersSums || held.length < lacking) return false;
  if (isLast && listing.unstamped < lacking) return false;
  const olds = new Cursor(held);
  for await (const { entry } of listing) {
    const old = await olds.find(entry.path);
    if (sumToMatch(old, entry) && !isSame(old, entry, "stamp") && --lacking <= 0) return true;
  }
  return false;
}

/**
 * Finds renamed files: those of `lacking` that the backup node has under another path. Each held file is used once,
 * since a second use would need a local copy, which is slower than fetching the file.
 */
async function renamedAmong(
  lacking: AsyncIterable<Entry>,
  held: Spooled<Held>,
  key: Key,
  spool: Spool,
): Promise<List<Held>> {
  const sought = new KeyTable();
  const keyOf = (one: Entry): string => JSON.stringify(one[key]);
  const seekers = await spool.sort(
    mapped(lacking, (entry) => (entry[key] ? (sought.set(keyOf(entry)), entry) : undefined)),
    (entry) => keyOf(entry) + sortKey(entry.path),
  );
  if (seekers.length === 0) return spool.keep([]);
  const candidates = picked(held, (one) => (one[key] && sought.has(keyOf(one)) ? one : undefined));
  const sources = (await spool.sort(candidates, keyOf))[Symbol.asyncIterator]();
  async function* matches(): AsyncIterable<Held> {
    let source = await sources.next();
    let used = "";
    for await (const entry of seekers) {
      while (!source.done && keyOf(source.value) < keyOf(entry)) source = await sources.next();
      if (source.done) return;
      if (used === keyOf(entry) || !isSame(source.value, entry, key)) continue;
      used = keyOf(entry);
      yield keptAs(entry, source.value);
    }
  }
  return await sortByPath(matches(), spool);
}

/** Chooses the entries to fetch among the `count` matches. */
async function choose(matches: List<Match>, count: number, spool: Spool): Promise<Choice> {
  const [isAbove, isFetched] = [new Uint8Array(count), new Uint8Array(count)];
  // The groups of hard links that are kept, and later also those that are wanted.
  const groups = new KeyTable();
  const above: { readonly path: string; readonly rank: number }[] = [];
  // Directories and missing entries. Whether they are fetched depends on later entries, so a second loop decides.
  const open = await spool.keep(
    mapped(matches, ({ entry, position, old, same }, rank) => {
      const parent = parentOf(entry.path);
      while (above.length > 0 && above.at(-1)?.path !== parent) above.pop();
      if (!same) for (const one of above) isAbove[one.rank] = 1;
      else if (entry.group !== "") groups.set(entry.group);
      if (isDirectory(entry)) above.push({ path: entry.path, rank });
      return same && !isDirectory(entry)
        ? undefined
        : { entry, position, old, rank, isLacking: !same };
    }),
  );
  for await (const { entry, rank, isLacking } of open)
    if ((isLacking || isAbove[rank]) && (entry.group === "" || groups.set(entry.group)))
      isFetched[rank] = 1;
  return { isAbove, isFetched, wanted: filtered(open, ({ rank }) => isFetched[rank] === 1) };
}

/**
 * Plans one pass.
 * @param followsRenames whether a file is also recognized under another path. That is safe only for the previous
 * backup's files. A file that a pass fetched is confirmed only by finding the same stamp at the same path again
 */
export async function planPass(
  listing: Listing,
  held: Spooled<Held>,
  followsRenames: boolean,
  spool: Spool,
  comparison?: Comparison,
): Promise<Plan> {
  const isOfSet = (await firstIn(listing))?.entry.sum !== undefined;
  const key = isOfSet ? "sum" : "stamp";
  async function* lacking(): AsyncIterable<Entry> {
    const olds = new Cursor(held);
    for await (const { entry } of listing)
      if (entry[key] && !isDirectory(entry) && !isSame(await olds.find(entry.path), entry, key))
        yield entry;
  }
  const mayMove = followsRenames && held.length > 0;
  const renamed = mayMove ? await renamedAmong(lacking(), held, key, spool) : undefined;
  const matches = listFrom(async function* (): AsyncIterable<Match> {
    const [olds, moves] = [new Cursor(held), renamed && new Cursor(renamed)];
    const sums = comparison && new Cursor(comparison.sums);
    for await (const { entry, position } of listing) {
      const old = await olds.find(entry.path);
      const same = isSame(old, entry, key) ? old : moves && (await moves.find(entry.path));
      const sum = sums && !same && sumToMatch(old, entry);
      if (sum && sum === (await sums.find(entry.path))?.sum) {
        const stamp = comparison.keepsStamps ? entry.stamp : "";
        yield { entry: { ...entry, stamp }, position, old, same: old };
      } else yield { entry, position, old, same };
    }
  });
  const { isAbove, isFetched, wanted } = await choose(matches, listing.length, spool);
  const steps = picked(matches, ({ entry, position, old, same }, rank) => {
    const kept = isAbove[rank] ? undefined : same;
    return { entry, position, old, kept, isWanted: isFetched[rank] === 1 };
  });
  return { steps, wanted, isOfSet };
}

/**
 * The previous backup's files that a new one can share. Directories cannot be hard-linked, so they are left out. Unless
 * `isTrusted`, stamps and checksums are dropped, so that every file is compared.
 */
export function heldOf(index: List<Entry>, isTrusted: boolean): List<Held> {
  const doubt = isTrusted ? {} : { stamp: "", sum: undefined };
  return picked(index, (entry) =>
    isDirectory(entry) ? undefined : { ...entry, ...doubt, pass: 0 },
  );
}

export interface Fetched {
  /** What is in the directory of the pass. */
  readonly arrived: List<Entry>;
  /** The checksums of some of these files. */
  readonly sums?: List<Summed> | undefined;
  readonly pass: number;
  readonly keepsStamps: boolean;
  /** Whether a file that has not arrived may still exist, so that its older version stays. @default false */
  readonly keepsOlder?: boolean;
}

/** What the backup node has for a wanted entry after the pass. `file` is what arrived, if anything. */
function outcomeOf(
  { entry, old }: Step,
  file: Entry | undefined,
  readSum: string | undefined,
  { pass, keepsStamps, keepsOlder }: Fetched,
): { readonly own: Held; readonly hasChanged: boolean } | undefined {
  if (file && isDirectory(file) === isDirectory(entry)) {
    const hasChanged = !looksSame(file, entry);
    const { type, size, mtime } = file;
    const stamp = !hasChanged && keepsStamps ? entry.stamp : "";
    const usedBytes = hasChanged ? file.usedBytes : Math.min(size, entry.usedBytes);
    return { own: { ...entry, type, size, usedBytes, mtime, stamp, pass, readSum }, hasChanged };
  }
  // The directory did not arrive, so it was renamed after the scan. Keep the old one, or the files in it would be lost.
  if (old && isDirectory(old) && isDirectory(entry))
    return { own: { ...old, stamp: "" }, hasChanged: true };
  if (!keepsOlder || file || old?.type !== "f" || entry.type !== "f") return undefined;
  // A file from a damaged backup has no checksum, and must not be shared without a comparison.
  if (old.pass === 0 && !old.sum) return undefined;
  return { own: { ...old, group: entry.group, stamp: "" }, hasChanged: true };
}

/** The entries of the sender's list that the backup node has after a pass. Each entry's parent directory is included. */
export async function heldAfter(
  { steps }: Plan,
  fetched: Fetched,
  spool: Spool,
): Promise<{ readonly held: Spooled<Held>; readonly changed: number; readonly vanished: number }> {
  let [changed, linked] = [0, 0];
  async function* outcomes(): AsyncIterable<
    Pick<Entry, "path" | "group"> & { own?: Held | undefined }
  > {
    const arrived = new Cursor(fetched.arrived);
    const sums = fetched.sums && new Cursor(fetched.sums);
    for await (const step of steps) {
      const { path, group } = step.entry;
      const outcome = step.isWanted
        ? outcomeOf(step, await arrived.find(path), (await sums?.find(path))?.sum, fetched)
        : undefined;
      changed += Number(outcome?.hasChanged ?? false);
      linked += Number(group !== "");
      yield { path, group, own: step.kept ? keptAs(step.entry, step.kept) : outcome?.own };
    }
  }
  const all = await spool.keep(outcomes());
  // All hard links of a file must come from the same source.
  const links = linked > 0 ? await firstLinks(all, spool, ({ own }) => Number(!own)) : undefined;
  async function* tree(): AsyncIterable<Held> {
    const firsts = links && new Cursor(links);
    const ancestors = new Ancestors();
    for await (const { path, group, own } of all) {
      const first = group === "" ? own : (await firsts?.find(path))?.first.own;
      if (!first || !ancestors.reach(path)) continue;
      if (isDirectory(first)) ancestors.enter(path);
      yield first.path === path ? first : { ...first, path, at: first.at ?? first.path };
    }
  }
  const held = await spool.keep(tree());
  return { held, changed, vanished: all.length - held.length };
}
