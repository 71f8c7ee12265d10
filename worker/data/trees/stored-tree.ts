/** One volume of an incremental set: `data/` has its files, `index.gz` their checksums, and `set.json` its origin. */
import { tmpdir } from "node:os";
import { join } from "node:path";
import { linked } from "../../../lib/abort.ts";
import { withManifest } from "../../../contract/volume-archive/archive.ts";
import { isSelected, isWithin } from "../../../contract/volume-archive/selection.ts";
import { membersOf, type Member } from "../../../contract/volume-archive/members.ts";
import { parseBackupId } from "../../../contract/backup-id.ts";
import { isErrnoException } from "../../../lib/errno.ts";
import { invalid, messageOf, SwarmError } from "../../../lib/errors.ts";
import { newerFormat } from "../../../lib/file-format.ts";
import type { StoredBackup } from "../../../proto/generated.ts";
import { backupFrom, readFacts } from "../backup-directory.ts";
import { exists, lstat, mkdtemp, rm, writeFile } from "../backup-disk.ts";
import { pack } from "../tar.ts";
import type { DamageMarks } from "./damage-marks.ts";
import {
  looksSame,
  mustBeTree,
  nameOf,
  namesOf,
  parentOf,
  pathIn,
  readList,
  type Entry,
} from "./listing.ts";
import { scanReadable } from "./scan.ts";
import { sumsOf, UNREADABLE_IS_MISSING } from "./sums.ts";

export const TREE_FORMAT = 1;
/** The share of a set that the next backup reads again, within limits. */
const REREAD = { share: 1 / 30, bytesMin: 64 << 20, bytesMax: 32 * 2 ** 30 };
/** Opening a file takes as long as reading this much. */
const OPEN_BYTES = 16 << 10;
/** Stands for the inode of a file that cannot be examined, as on a failing disk. */
export const UNREADABLE_INODE = -1n;

export interface Damage {
  readonly text: string;
  /** The entries whose files differ from the index. */
  readonly entries: readonly Entry[];
}

export function damageOf(
  entries: readonly Entry[],
  strays: readonly string[] = [],
): Damage | undefined {
  const [first, ...more] = [...entries.map(({ path }) => path), ...strays];
  if (first === undefined) return undefined;
  const others = more.length > 0 ? ` and ${more.length} more` : "";
  return {
    entries,
    text: `${nameOf(first)}${others} differ${others ? "" : "s"} from what was stored`,
  };
}

/** The files from `start` on, in a circle, that make up one share. */
export function shareOf(index: readonly Entry[], start: number): readonly Entry[] {
  const total = index.reduce((sum, { size }) => sum + size + OPEN_BYTES, 0);
  let left = Math.min(REREAD.bytesMax, Math.max(REREAD.bytesMin, total * REREAD.share));
  const at = start % index.length;
  return [...index.slice(at), ...index.slice(0, at)].filter(({ size }) => {
    const isIn = left > 0;
    left -= size + OPEN_BYTES;
    return isIn;
  });
}

export class StoredTree {
  readonly id: string;
  readonly dir: string;
  readonly data: string;
  readonly #marks: DamageMarks;

  constructor(id: string, dir: string, marks: DamageMarks) {
    this.#marks = marks;
    this.id = id;
    this.dir = dir;
    this.data = join(dir, "data");
  }

  /** `rereadFrom` is the position in the index at which the next check begins. */
  async facts(): Promise<StoredBackup & { readonly format: number; readonly rereadFrom: number }> {
    const facts = await readFacts(join(this.dir, "set.json"));
    const number = (key: string): number => Number(facts[key]) || 0;
    const noted = await this.#marks.read(this.dir);
    return {
      ...backupFrom(this.id, facts),
      isIncremental: true,
      sizeBytes: number("sizeBytes"),
      addedBytes: number("addedBytes"),
      damage: number("version") === 0 ? "its set.json cannot be read" : noted,
      format: number("version"),
      rereadFrom: number("rereadFrom"),
    };
  }

  /** @throws SwarmError `invalid` if it is damaged, which is then noted */
  async index(): Promise<readonly Entry[]> {
    const { format } = await this.facts();
    if (format > TREE_FORMAT) throw newerFormat(`backup ${this.id}`, format, TREE_FORMAT);
    try {
      const index = await readList<Entry>(join(this.dir, "index.gz"));
      mustBeTree(index);
      return index;
    } catch (error) {
      // These say nothing about the file.
      if (isErrnoException(error, "EMFILE", "ENFILE", "ENOMEM", "EACCES")) throw error;
      throw await this.noteDamage(`its index cannot be read (${messageOf(error)})`);
    }
  }

  /** Returns the error to report. */
  async noteDamage(text: string): Promise<SwarmError> {
    if (!(await exists(this.dir)))
      return new SwarmError("not-found", `backup ${this.id} was removed`);
    await this.#marks.set(this.dir, text);
    return invalid(`backup ${this.id} is damaged: ${text}`);
  }

  /** The inodes of those of `entries` that exist. */
  async inodesOf(entries: readonly Entry[]): Promise<ReadonlyMap<bigint, Entry>> {
    const inodes = new Map<bigint, Entry>();
    for (const entry of entries)
      try {
        inodes.set((await lstat(pathIn(this.data, entry.path), { bigint: true })).ino, entry);
      } catch (error) {
        if (!isErrnoException(error, "ENOENT", "ENOTDIR")) inodes.set(UNREADABLE_INODE, entry);
      }
    return inodes;
  }

  /** Compares the kinds, sizes and times of all files with the index, and the checksums of `share`. */
  async check(
    index: readonly Entry[],
    share: readonly Entry[],
    scratch: string,
    signal: AbortSignal,
  ): Promise<Damage | undefined> {
    const { found } = await scanReadable(this.data, signal);
    const byPath = new Map(found.map((entry) => [entry.path, entry]));
    const bad = new Set(
      index.filter((entry) => {
        const file = byPath.get(entry.path);
        byPath.delete(entry.path);
        return !file || !looksSame(entry, file);
      }),
    );
    // A file that the scan has found is not below a link.
    const read = share.filter((entry) => !bad.has(entry));
    const sums = await sumsOf(this.data, read, scratch, signal);
    for (const entry of read) if (sums.get(entry.path) !== entry.sum) bad.add(entry);
    return damageOf([...bad], [...byPath.keys()]);
  }

  /** A line of JSON for each file at or below `chosen`, and in the directories above it. */
  async *listing(chosen: string): AsyncIterable<Uint8Array> {
    for (const { path, type, size, usedBytes, mtime } of await this.index())
      if (isWithin(path, chosen) || isWithin(chosen, parentOf(path)))
        yield Buffer.from(`${JSON.stringify({ path, type, size, usedBytes, mtime })}\n`);
  }

  /**
   * The set as an archive. It gets its end and its manifest only if `onDamage`, which throws, was not needed.
   * @param chosen limits it to one file or folder, with the directories above it
   */
  async *archive(
    onDamage: (damage: Damage) => Promise<never>,
    signal: AbortSignal,
    chosen = "",
  ): AsyncIterable<Uint8Array> {
    // Names come only from the index, so none leads through a link.
    const index = (await this.index()).filter(({ path }) => isSelected(path, chosen));
    if (!(await exists(this.data))) await onDamage({ text: "its files are missing", entries: [] });
    const { dataId, damage } = await this.facts();
    const origin = { volume: parseBackupId(this.id)?.volume ?? "", dataId };
    using link = linked(signal);
    const scratch = chosen === "" ? undefined : await mkdtemp(join(tmpdir(), "skep-files-"));
    try {
      const list = scratch && join(scratch, "names");
      if (list) await writeFile(list, namesOf(index.map(({ path }) => path)));
      const members = list ? ["--no-recursion", "--null", "--no-unquote", "-T", list] : ["."];
      // A file seems to change when another set links it. The checksums decide.
      const tar = pack(this.data, () => {}, link.signal, [UNREADABLE_IS_MISSING, ...members]);
      yield* withManifest(verifying(tar, index, onDamage), origin);
      // All of it is sound, so the fault has passed.
      if (chosen === "" && damage !== "") await this.#marks.clear(this.dir);
    } finally {
      link.abort();
      if (scratch) await rm(scratch, { recursive: true });
    }
  }
}

/** Passes `tar` on, and fails at its end unless it has exactly the files of `index`. */
async function* verifying(
  tar: AsyncIterable<Uint8Array>,
  index: readonly Entry[],
  onDamage: (damage: Damage) => Promise<never>,
): AsyncIterable<Uint8Array> {
  const byPath = new Map(index.map((entry) => [entry.path, entry]));
  const good = new Set<Entry>();
  const groups = new Set<string>();
  const strays: string[] = [];
  const isGood = (member: Member, entry: Entry): boolean => {
    if ("sum" in member) return member.sum === entry.sum && !groups.has(entry.group);
    const target = byPath.get(member.linksTo);
    return entry.group !== "" && target?.group === entry.group && good.has(target);
  };
  const see = (member: Member): void => {
    const entry = byPath.get(member.path);
    if (!entry) return void strays.push(member.path);
    if (isGood(member, entry)) good.add(entry);
    if (entry.group !== "") groups.add(entry.group);
  };
  const read: Uint8Array[] = [];
  async function* noted(): AsyncIterable<Uint8Array> {
    for await (const chunk of tar) {
      read.push(chunk);
      yield chunk;
    }
  }
  for await (const member of membersOf(noted())) {
    if (member) see(member);
    yield* read.splice(0);
  }
  yield* read;
  const bad = index.filter((entry) => !good.has(entry));
  const damage = damageOf(bad, strays);
  if (damage) await onDamage(damage);
}
