/**
 * Builds a tree (an incremental backup of one volume) from the previous tree and the files that each rsync pass has
 * fetched. Existing files are never changed: each is hard-linked, or else copied. A "rank" is a file's position in a
 * list.
 */
import { join } from "node:path";
import { invalid, SwarmError } from "../../../lib/errors.ts";
import { activityOf } from "../activity.ts";
import { link, mkdir } from "../backup-disk.ts";
import { syncDisk } from "../tool.ts";
import { linkAll, withInodes } from "./bulk-calls.ts";
import type { Draft, DraftState } from "./draft.ts";
import { KeyTable } from "./key-table.ts";
import { inBatches, isDirectory, nameOf, pathIn, type Entry } from "./listing.ts";
import { copyNamed } from "./named-files.ts";
import { Cursor } from "./path-order.ts";
import type { Held } from "./plan.ts";
import { filtered, firstIn, mapped, picked, type List, type Spool, type Spooled } from "./spool.ts";
import { sumsOf } from "./sums.ts";
import { Totals } from "./totals.ts";

/** Below the limits of ext4 (65,000) and Btrfs. A file that would get more links is copied. */
const LINKS_MAX = 30_000;
/** In place of a pass number: the file has another path in the new tree than in the directory that it comes from. */
const RENAMED = -2;
/** Bit flags of a file: it has further hard links; its checksum is not computed yet. */
const [LINKED, UNREAD] = [1, 2];

export interface Assembly {
  readonly draft: Draft;
  readonly state: DraftState;
  /** The new directory for the files. */
  readonly data: string;
  readonly mustHaveRoom: (bytes: number, count: number) => Promise<void>;
  readonly spool: Spool;
}

const originOf = ({ at, path }: Held): string => at ?? path;

const copyOf = (file: Held, round: number, { dir }: Draft): Buffer =>
  pathIn(join(dir, `copies-${round}`), originOf(file));

/**
 * Copies the files that cannot be hard-linked, and links the copies with a single name into the tree. For each group of
 * hard links, returns the round that copied it.
 */
async function copyFiles(files: Spooled<Held>, assembly: Assembly): Promise<KeyTable> {
  const { draft, state, data, spool } = assembly;
  const rounds = new KeyTable();
  // Each round copies from one pass, and each source path only once. A source that is needed twice waits for the next
  // round.
  for (let left = files, round = 0; left.length > 0; round++) {
    const pass = (await firstIn(left))?.pass ?? 0;
    const origins = new KeyTable();
    const isNow = new Uint8Array(left.length);
    const now = await spool.keep(
      filtered(left, (file, rank) => {
        isNow[rank] = Number(file.pass === pass && origins.set(originOf(file)));
        return isNow[rank] === 1;
      }),
    );
    const ends = { from: draft.rootOf(pass, state), to: join(draft.dir, `copies-${round}`) };
    const named = picked(now, (file) => ({ ...file, path: originOf(file) }));
    await copyNamed(named, { ...ends, list: join(draft.dir, "to-copy") }, spool.signal);
    for await (const file of now)
      if (file.group === "") await link(copyOf(file, round, draft), pathIn(data, file.path));
      else rounds.set(file.group, round);
    left = await spool.keep(filtered(left, (_, rank) => isNow[rank] === 0));
  }
  return rounds;
}

/** Hard-links the files into the new tree. Returns the bytes that no earlier tree shares. */
async function linkFiles(
  held: Spooled<Held>,
  linked: List<Held>,
  assembly: Assembly,
): Promise<number> {
  const { draft, state, data, mustHaveRoom, spool } = assembly;
  const names = new KeyTable();
  for await (const { group } of linked) names.set(group, (names.get(group) ?? 0) + 1);
  const [groups, taken] = [new KeyTable(), new KeyTable()];
  const firstNames = mapped(held, (file, rank) =>
    isDirectory(file) || (file.group !== "" && !groups.set(file.group))
      ? undefined
      : { file, rank, place: draft.placeOf(file, state) },
  );
  // By rank: the pass from which a file with a single name is linked, or RENAMED. Other entries have -1.
  const sources = new Int32Array(held.length).fill(-1);
  let addedBytes = 0;
  const crowded = await spool.keep(
    mapped(withInodes(firstNames, spool.signal), ([{ file, rank }, { inode, links }]) => {
      // Copy instead if the inode has too many links, or is used already: files that are separate in the volume must not
      // become links of each other.
      if (links + (names.get(file.group) ?? 1) > LINKS_MAX || !taken.set(inode)) return file;
      if (file.pass > 0 && links === 1) addedBytes += file.usedBytes;
      if (file.group === "") sources[rank] = file.at === undefined ? file.pass : RENAMED;
      return undefined;
    }),
  );
  for (let pass = 0; pass <= state.passes; pass++) {
    if (!sources.includes(pass)) continue;
    const files = held.atRanks((rank) => sources[rank] === pass);
    await linkAll(files, { from: draft.rootOf(pass, state), to: data }, spool.signal);
  }
  const copied = await Totals.of(crowded);
  await mustHaveRoom(copied.bytes, copied.count);
  const rounds = await copyFiles(crowded, assembly);
  // The hard links of one file all have the same origin.
  const linkName = (file: Held): Promise<void> => {
    const round = rounds.get(file.group);
    const from = round === undefined ? draft.placeOf(file, state) : copyOf(file, round, draft);
    return link(from, pathIn(data, file.path));
  };
  const renamed = held.atRanks((rank) => sources[rank] === RENAMED);
  for (const files of [linked, renamed]) await inBatches(files, linkName, spool.signal);
  return addedBytes + copied.usedBytes;
}

/**
 * Returns the index of the tree, which is on disk by then.
 * @throws SwarmError `invalid` if the files have come from a stored backup, and differ from its checksums
 */
export async function assemble(
  assembly: Assembly,
): Promise<{ readonly index: Spooled<Entry>; readonly addedBytes: number }> {
  const { draft, state, data, mustHaveRoom, spool } = assembly;
  const { signal } = spool;
  const held = await draft.held(spool);
  // Flags by rank, so that the few entries of each kind can be read later without parsing all others.
  const kinds = new Uint8Array(held.length);
  const directories = await spool.keep(
    filtered(held, (one, rank) => {
      if (one.group !== "") kinds[rank] = LINKED;
      if (one.pass > 0 && !one.readSum) kinds[rank] = (kinds[rank] ?? 0) | UNREAD;
      return isDirectory(one);
    }),
  );
  const ofKind = (kind: number): List<Held> =>
    held.atRanks((rank) => ((kinds[rank] ?? 0) & kind) !== 0);
  await mustHaveRoom((await Totals.of(directories)).bytes, directories.length);
  for await (const { path } of directories) {
    await mkdir(pathIn(data, path), { mode: 0o700 });
    activityOf(signal)?.step();
  }
  const addedBytes = await linkFiles(held, ofKind(LINKED), assembly);
  // The directories get their owners, attributes and times last. A later pass has the newer ones.
  for (let pass = 1; pass <= state.passes; pass++) {
    const own = filtered(directories, (one) => one.pass === pass);
    const ends = { from: draft.rootOf(pass, state), to: data, list: join(draft.dir, "to-copy") };
    if (await firstIn(own)) await copyNamed(own, ends, signal);
  }
  const [read] = await Promise.all([
    sumsOf(data, ofKind(UNREAD), draft.dir, spool),
    syncDisk(data, signal),
  ]);
  async function* entries(): AsyncIterable<Entry> {
    const sums = new Cursor(read);
    for await (const { pass, at: _, readSum, ...entry } of held) {
      const sum = pass === 0 ? entry.sum : (readSum ?? (await sums.find(entry.path))?.sum);
      const name = (): string => nameOf(entry.path);
      if (!sum) throw new SwarmError("aborted", `${name()} cannot be read back: check the disk`);
      if (entry.sum && entry.sum !== sum)
        throw invalid(`the backup that was copied is damaged: ${name()} differs from its checksum`);
      yield { ...entry, sum };
    }
  }
  return { index: await spool.keep(entries()), addedBytes };
}
