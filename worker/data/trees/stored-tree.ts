/**
 * A tree is an incremental backup of one volume: `data/` has its files, `index.gz` their checksums, and `set.json` its
 * origin. Unchanged files are hard links shared with other trees.
 */
import { join } from "node:path";
import { linked } from "../../../lib/abort.ts";
import { withManifest } from "../../../contract/volume-archive/archive.ts";
import { isSelected, isWithin } from "../../../contract/volume-archive/selection.ts";
import { membersOf, type Member } from "../../../contract/volume-archive/members.ts";
import { parseBackupId } from "../../../contract/backup-id.ts";
import { isErrnoException } from "../../../lib/errno.ts";
import { invalid, isSwarmError, messageOf, SwarmError } from "../../../lib/errors.ts";
import { newerFormat } from "../../../lib/file-format.ts";
import type { StoredBackup } from "../../../proto/generated.ts";
import { backupFrom, readFacts } from "../backup-directory.ts";
import { exists, lstat } from "../backup-disk.ts";
import { pack } from "../tar.ts";
import type { Marks } from "./damage-marks.ts";
import { KeyTable } from "./key-table.ts";
import { looksSame, mustBeTree, nameOf, namesOf, pathIn, readList, type Entry } from "./listing.ts";
import { Cursor, parentOf, sortByPath, without, type Placed } from "./path-order.ts";
import { scanReadable } from "./scan.ts";
import { filtered, firstIn, picked, Spool, type List, type Spooled } from "./spool.ts";
import { sumsOf, UNREADABLE_IS_MISSING } from "./sums.ts";

export const TREE_FORMAT = 1;
/** The fraction of a tree that each following backup reads again to find damage, within limits. */
const REREAD = { share: 1 / 30, bytesMin: 64 << 20, bytesMax: 32 * 2 ** 30 };
/** Opening a file takes as long as reading this much. */
const OPEN_BYTES = 16 << 10;
/** Stands for the inode of a file that cannot be examined, as on a failing disk. */
export const UNREADABLE_INODE = "unreadable";

export interface Damage {
  readonly text: string;
  /** The entries whose files differ from the index. */
  readonly entries: List<Entry>;
}

/** Files in the tree that its index does not list. */
interface Strays {
  count: number;
  first?: string;
}

export async function damageOf(
  entries: Spooled<Entry>,
  strays: Strays = { count: 0 },
): Promise<Damage | undefined> {
  const count = entries.length + strays.count;
  if (count === 0) return undefined;
  const first = (await firstIn(entries))?.path ?? strays.first ?? "";
  const others = count > 1 ? ` and ${count - 1} more` : "";
  return {
    entries,
    text: `${nameOf(first)}${others} differ${others ? "" : "s"} from what was stored`,
  };
}

/**
 * The files to read again: one {@link REREAD} share of the tree from position `start` on, wrapping around. They keep
 * the index's order.
 */
export async function shareOf(
  index: Spooled<Entry>,
  start: number,
  spool: Spool,
): Promise<Spooled<Entry>> {
  const from = start % index.length;
  let [total, before, rank] = [0, 0, 0];
  for await (const { size } of index) {
    if (rank++ === from) before = total;
    total += size + OPEN_BYTES;
  }
  const bytes = Math.min(REREAD.bytesMax, Math.max(REREAD.bytesMin, total * REREAD.share));
  // The bytes between the start and each file.
  let offset = total - before;
  return await spool.keep(
    filtered(index, ({ size }, at) => {
      if (at === from) offset = 0;
      const isIn = offset < bytes;
      offset += size + OPEN_BYTES;
      return isIn;
    }),
  );
}

export class StoredTree {
  readonly id: string;
  readonly dir: string;
  readonly data: string;
  readonly #marks: Marks;

  constructor(id: string, dir: string, marks: Marks) {
    this.#marks = marks;
    this.id = id;
    this.dir = dir;
    this.data = join(dir, "data");
  }

  /** `rereadFrom` is the position in the index at which the next check begins. */
  async facts(): Promise<StoredBackup & { readonly format: number; readonly rereadFrom: number }> {
    const path = join(this.dir, "set.json");
    const facts = await readFacts(path);
    const number = (key: string): number => Number(facts[key]) || 0;
    const noted =
      (await this.#marks.read(this.dir)) || (await this.#missingPart(number("version")));
    return {
      ...backupFrom(this.id, facts),
      isIncremental: true,
      sizeBytes: number("sizeBytes"),
      addedBytes: number("addedBytes"),
      damage: number("version") === 0 ? `${path} cannot be read` : noted,
      format: number("version"),
      rereadFrom: number("rereadFrom"),
    };
  }

  /** Names a missing part of the tree; empty if there is none. A newer format may have other parts. */
  async #missingPart(format: number): Promise<string> {
    for (const path of format > TREE_FORMAT ? [] : [this.data, join(this.dir, "index.gz")])
      if (!(await exists(path))) return `${path} is missing`;
    return "";
  }

  /**
   * Reads the tree's index.
   * @throws SwarmError `invalid` if the index is damaged; the tree is then marked as damaged
   */
  async index(spool: Spool): Promise<Spooled<Entry>> {
    const { format } = await this.facts();
    if (format > TREE_FORMAT) throw newerFormat(`backup ${this.id}`, format, TREE_FORMAT);
    const path = join(this.dir, "index.gz");
    try {
      const index = await readList<Entry>(path, spool);
      await mustBeTree(index);
      return index;
    } catch (error) {
      // These errors do not show that the index is damaged.
      if (spool.signal.aborted || isSwarmError(error, "unavailable")) throw error;
      if (isErrnoException(error, "EMFILE", "ENFILE", "ENOMEM", "EACCES")) throw error;
      throw await this.noteDamage(`its index ${path} cannot be read (${messageOf(error)})`);
    }
  }

  /** Marks the tree as damaged, and returns the error to throw. */
  async noteDamage(text: string): Promise<SwarmError> {
    if (!(await exists(this.dir)))
      return new SwarmError("not-found", `backup ${this.id} was removed`);
    await this.#marks.set(this.dir, text);
    return invalid(`backup ${this.id} is damaged: ${text}`);
  }

  /** Those of `entries` that exist, with their inodes. */
  async *inodesOf(entries: List<Entry>): AsyncIterable<Placed & { readonly inode: string }> {
    for await (const { path } of entries) {
      const inode = await lstat(pathIn(this.data, path), { bigint: true }).then(
        ({ ino }) => `${ino}`,
        (error: unknown) => (isErrnoException(error, "ENOENT", "ENOTDIR") ? "" : UNREADABLE_INODE),
      );
      if (inode !== "") yield { path, inode };
    }
  }

  /** Compares the kinds, sizes and times of all files with the index, and the checksums of `share`. */
  async check(
    index: List<Entry>,
    share: List<Entry>,
    scratch: string,
    spool: Spool,
  ): Promise<Damage | undefined> {
    const { files, totals } = await scanReadable(this.data, spool);
    const strays: Strays = { count: totals.count };
    async function* unlike(): AsyncIterable<Entry> {
      const found = new Cursor(files);
      for await (const entry of index) {
        const file = await found.find(entry.path);
        if (file) strays.count--;
        if (!file || !looksSame(entry, file)) yield entry;
      }
    }
    const changed = await spool.keep(unlike());
    if (strays.count > 0) strays.first = (await firstIn(without(files, index)))?.path ?? "";
    // Read only files that the scan has found, since their paths lead through no symlink.
    const read = without(share, changed);
    const sums = new Cursor(await sumsOf(this.data, read, scratch, spool));
    async function* bad(): AsyncIterable<Entry> {
      yield* changed;
      for await (const entry of read)
        if ((await sums.find(entry.path))?.sum !== entry.sum) yield entry;
    }
    return await damageOf(await sortByPath(bad(), spool), strays);
  }

  /** A line of JSON for each file at or below `chosen`, and in the directories above it. */
  async *listing(chosen: string, signal: AbortSignal): AsyncIterable<Uint8Array> {
    await using spool = new Spool(signal);
    for await (const { path, type, size, usedBytes, mtime } of await this.index(spool))
      if (isWithin(path, chosen) || isWithin(chosen, parentOf(path)))
        yield Buffer.from(`${JSON.stringify({ path, type, size, usedBytes, mtime })}\n`);
  }

  /**
   * The tree as an archive. If it is damaged, `onDamage` throws before the archive's end and manifest are sent.
   * @param chosen limits it to one file or folder, with the directories above it
   */
  async *archive(
    onDamage: (damage: Damage) => Promise<never>,
    signal: AbortSignal,
    chosen = "",
  ): AsyncIterable<Uint8Array> {
    await using spool = new Spool(signal);
    const all = await this.index(spool);
    // Names come only from the index, so none leads through a link.
    const index =
      chosen === "" ? all : await spool.keep(filtered(all, ({ path }) => isSelected(path, chosen)));
    if (!(await exists(this.data)))
      await onDamage({ text: "its files are missing", entries: await spool.keep([]) });
    const { dataId, damage } = await this.facts();
    const origin = { volume: parseBackupId(this.id)?.volume ?? "", dataId };
    using link = linked(signal);
    try {
      const members =
        chosen === "" ? ["."] : ["--no-recursion", "--null", "--no-unquote", "-T", "-"];
      const names = chosen === "" ? undefined : namesOf(index);
      // Ignore tar's "file changed" warnings, which a new hard link from another tree causes. The checksums decide.
      const tar = pack(
        this.data,
        () => {},
        link.signal,
        [UNREADABLE_IS_MISSING, ...members],
        names,
      );
      yield* withManifest(verifying(tar, index, onDamage, spool), origin);
      // The whole tree was read without damage, so the earlier fault was transient.
      if (chosen === "" && damage !== "") await this.#marks.clear(this.dir);
    } finally {
      link.abort();
    }
  }
}

/** Passes `tar` on, and fails at its end unless it has exactly the files of `index`. Both are sorted by path. */
async function* verifying(
  tar: AsyncIterable<Uint8Array>,
  index: Spooled<Entry>,
  onDamage: (damage: Damage) => Promise<never>,
  spool: Spool,
): AsyncIterable<Uint8Array> {
  const entries = new Cursor(picked(index, (entry, rank) => ({ path: entry.path, entry, rank })));
  const good = new Uint8Array(index.length);
  // The hard-link groups seen so far, and the first path of each group whose content was sound.
  const [groups, firstNames] = [new KeyTable(), new KeyTable()];
  const strays: Strays = { count: 0 };
  const isGood = (member: Member, { path, group, sum }: Entry): boolean => {
    const isFirst = group === "" || groups.set(group);
    if (!("sum" in member)) return firstNames.has(`${group}\0${member.linksTo}`);
    if (member.sum !== sum || !isFirst) return false;
    if (group !== "") firstNames.set(`${group}\0${path}`);
    return true;
  };
  const see = async (member: Member): Promise<void> => {
    const found = await entries.find(member.path);
    if (found) good[found.rank] = Number(isGood(member, found.entry));
    else if (strays.count++ === 0) strays.first = member.path;
  };
  const read: Uint8Array[] = [];
  async function* noted(): AsyncIterable<Uint8Array> {
    for await (const chunk of tar) {
      read.push(chunk);
      yield chunk;
    }
  }
  for await (const member of membersOf(noted())) {
    if (member) await see(member);
    yield* read.splice(0);
  }
  yield* read;
  if (!good.includes(0) && strays.count === 0) return;
  const bad = await spool.keep(filtered(index, (_, rank) => good[rank] === 0));
  const damage = await damageOf(bad, strays);
  if (damage) await onDamage(damage);
}
