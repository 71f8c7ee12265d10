/** The incremental backups ("trees") that this node stores, as `volume-trees/ID/` in a backup directory (decision 39). */
import { dirname, join, resolve } from "node:path";
import { parseBackupId } from "../../../contract/backup-id.ts";
import { joined } from "../../../contract/volume-archive/archive.ts";
import { invalid, isSwarmError, SwarmError } from "../../../lib/errors.ts";
import { newId } from "../../../lib/ids.ts";
import type { Random } from "../../../lib/random.ts";
import { make } from "../../../proto/codec.ts";
import {
  BackupFileWorkStep as Step,
  type AccessOutput,
  type BackupFileWork,
  type StoredBackup,
} from "../../../proto/generated.ts";
import { checked, factsOf, idsIn, orElse } from "../backup-directory.ts";
import {
  chmod,
  existing,
  exists,
  lstat,
  mkdir,
  readdir,
  rename,
  replaceFile,
  syncPath,
} from "../backup-disk.ts";
import { draftPrefixOf, removeLeftovers, UNFINISHED } from "../backup-drafts.ts";
import { dataOf } from "../data-outputs.ts";
import { removeAll } from "../tool.ts";
import { assemble } from "./assemble.ts";
import type { Marks } from "./damage-marks.ts";
import { Draft, type DraftModules } from "./draft.ts";
import { KeyTable } from "./key-table.ts";
import { nameOf, writeList, type Entry } from "./listing.ts";
import { offsiteOutputs } from "./offsite.ts";
import { Cursor, without } from "./path-order.ts";
import { heldOf, type Held } from "./plan.ts";
import { mustHaveTools, mustHoldTrees } from "./probe.ts";
import { sendStored } from "./send.ts";
import { filtered, firstIn, mapped, Spool, type List, type Spooled } from "./spool.ts";
import { shareOf, StoredTree, TREE_FORMAT, UNREADABLE_INODE, type Damage } from "./stored-tree.ts";
import { distinct, Totals } from "./totals.ts";

/** An archive has about this much for each file besides its content. */
const HEADER_BYTES = 1_536;

export interface TreeDirs {
  /** The backup directory to which new trees go. */
  readonly dir: string;
  /** All backup directories that may contain trees. */
  readonly dirs: readonly string[];
}

/**
 * The calls that the data process makes to its parent, swarmd. Damage marks are kept there, since one that no disk
 * accepts must outlive the data process.
 */
export interface ParentCalls extends Pick<DraftModules, "mustHaveRoom"> {
  readonly marks: Marks;
}

export interface TreeModules extends DraftModules, ParentCalls {
  readonly random: Random;
}

const rootIn = (dir: string): string => resolve(dir, "volume-trees");

/**
 * Makes `root` accessible only to swarmd's user, and returns whether it is. Stored files keep their owners and modes,
 * and may be devices or setuid programs.
 */
async function isPrivate(root: string): Promise<boolean> {
  if (((await lstat(root)).mode & 0o077) !== 0) await chmod(root, 0o700).catch(() => {});
  const found = await lstat(root);
  return found.isDirectory() && found.uid === process.getuid?.() && (found.mode & 0o077) === 0;
}

/** `read` and `step` visit every file of a tree, so only the data process may call them, never swarmd's main thread. */
export class TreeStore {
  /** Where new trees go. */
  readonly #root: string;
  readonly #roots: readonly string[];
  readonly #modules: TreeModules;
  readonly #marks: Marks;

  constructor({ dir, dirs }: TreeDirs, modules: TreeModules) {
    this.#marks = modules.marks;
    this.#root = rootIn(dir);
    this.#roots = dirs.map(rootIn);
    this.#modules = modules;
  }

  async list(service: string): Promise<readonly StoredBackup[]> {
    const all: StoredBackup[] = [];
    for (const root of await existing(this.#roots, (one) => one)) {
      await isPrivate(root);
      for await (const id of idsIn(root, service)) {
        await this.#marks.retry(join(root, id));
        const { format: _, rereadFrom: __, ...backup } = await this.#treeIn(root, id).facts();
        if (await exists(join(root, id))) all.push(backup);
      }
    }
    return all;
  }

  /** Throws `not-found` unless this node has `id` as a tree. */
  async open(id: string): Promise<StoredTree> {
    const [root] = await existing(this.#roots, (one) => join(one, checked(id)));
    if (root === undefined) throw new SwarmError("not-found", `there is no backup ${id}`);
    await isPrivate(root);
    return this.#treeIn(root, id);
  }

  /** The tree as an archive. Throws `invalid` before its end if it is damaged. */
  async *read(id: string, signal: AbortSignal, chosen = ""): AsyncIterable<Uint8Array> {
    const tree = await this.open(id);
    const onDamage = async (damage: Damage): Promise<never> => {
      throw await this.#noteDamage(tree, damage, signal);
    };
    yield* tree.archive(onDamage, signal, chosen);
  }

  async remove(id: string, signal?: AbortSignal): Promise<void> {
    for (const root of await existing(this.#roots, (one) => join(one, checked(id))))
      await this.#removeFrom(root, id, signal);
  }

  async #removeFrom(root: string, id: string, signal?: AbortSignal): Promise<void> {
    // Rename before deleting, so that a half-deleted tree is never listed.
    const doomed = join(root, UNFINISHED, `removed-${newId(this.#modules.random)}`);
    await mkdir(dirname(doomed), { recursive: true, mode: 0o700 });
    await rename(join(root, id), doomed).catch(orElse(undefined));
    await this.#marks.clear(join(root, id));
    await syncPath(dirname(join(root, id)));
    await removeAll(doomed, signal);
  }

  async *step(
    work: BackupFileWork,
    input: AsyncIterable<Uint8Array>,
    signal: AbortSignal,
  ): AsyncIterable<AccessOutput> {
    const backup = work.backup ?? make("StoredBackup");
    switch (work.step) {
      case Step.BEGIN_TREE: {
        await this.#begin(this.#draftOf(work), backup, work.replaces, signal);
        const backups = (await this.list(parseBackupId(backup.id)?.service ?? "")).filter(
          ({ id, damage }) => damage !== "" && dirname(id) === dirname(backup.id),
        );
        return yield { kind: "inventory", inventory: make("Inventory", { backups }) };
      }
      case Step.RECEIVE_TREE: {
        const treePass = yield* this.#draftOf(work).receive(work.isLast, input, signal);
        return yield { kind: "inventory", inventory: make("Inventory", { treePass }) };
      }
      case Step.FINISH_TREE:
        return await this.#finish(this.#draftOf(work), backup, work.replaces, signal);
      case Step.DISCARD_TREE:
        return await removeAll(this.#draftOf(work).dir, signal);
      case Step.SEND_TREE: {
        await mustHaveTools(signal);
        const tree = await this.open(backup.id);
        await using spool = new Spool(signal);
        return yield* sendStored(tree.data, await tree.index(spool), input, signal);
      }
      case Step.LIST_FILES:
        return yield* dataOf(joined((await this.open(backup.id)).listing(work.path, signal)));
      case Step.READ_FILES:
        return yield* dataOf(this.read(backup.id, signal, work.path));
      case Step.COPY_TREE_OFFSITE: {
        const tree = await this.open(backup.id);
        const offsite = work.offsite ?? make("OffsiteTreeWork");
        const noteDamage = (damage: Damage): Promise<SwarmError> =>
          this.#noteDamage(tree, damage, signal);
        return yield* offsiteOutputs(tree, offsite, noteDamage, signal);
      }
      default:
        throw new SwarmError("unimplemented", "the node does not support this request");
    }
  }

  #treeIn(root: string, id: string): StoredTree {
    return new StoredTree(id, join(root, id), this.#marks);
  }

  #draftOf({ backup, treeId }: BackupFileWork): Draft {
    if (!/^\w+$/.test(treeId)) throw invalid("a tree needs an id");
    const name = `${draftPrefixOf(backup?.id ?? "")}-${treeId}`;
    return new Draft(join(this.#root, UNFINISHED, name), this.#modules);
  }

  async #begin(
    draft: Draft,
    backup: StoredBackup,
    replaces: boolean,
    signal: AbortSignal,
  ): Promise<void> {
    await mustHaveTools(signal);
    await mkdir(dirname(draft.dir), { recursive: true, mode: 0o700 });
    if (!(await isPrivate(this.#root)))
      throw new SwarmError("unimplemented", `${this.#root} cannot be closed to other users`);
    await removeLeftovers(this.#root, backup.id, this.#modules.clock.now(), signal);
    await this.#modules.mustHaveRoom(0, 0);
    await mkdir(draft.dir, { mode: 0o700 });
    await mustHoldTrees(join(draft.dir, "probe"), signal);
    const state = { previous: "", rereadFrom: 0, passes: 0, isComplete: false };
    const previous = await this.#basisFor(backup, replaces);
    await using spool = new Spool(signal);
    const basis = previous && (await this.#check(previous, draft, spool));
    if (!basis) return await draft.save(state, []);
    await draft.save(
      { ...state, previous: previous.data, rereadFrom: basis.rereadFrom },
      basis.held,
    );
  }

  /** The trees of the same replica and volume, the newest first. */
  async #beside(root: string, id: string): Promise<readonly StoredTree[]> {
    const names: readonly string[] = await readdir(join(root, dirname(id))).catch(orElse([]));
    const ids = names.toSorted().map((name) => `${dirname(id)}/${name}`);
    return ids.toReversed().map((one) => this.#treeIn(root, one));
  }

  /**
   * The earlier tree whose files the new one shares. It must have the same team and data ID (which all copies and
   * backups of the same data share), since other data under this name may be another team's.
   */
  async #basisFor(backup: StoredBackup, replaces: boolean): Promise<StoredTree | undefined> {
    const all = await this.#beside(this.#root, backup.id);
    // For a repair, prefer the next newer tree. Repairs run from the newest to the oldest, so neighbours share their files
    // again.
    const later = replaces ? all.filter(({ id }) => id > backup.id).toReversed() : [];
    for (const tree of [...later, ...all]) {
      const { format, runtime, dataId, teamId } = await tree.facts();
      const isSame =
        runtime === backup.runtime && dataId === backup.dataId && teamId === backup.teamId;
      if (isSame && format === TREE_FORMAT) return tree;
    }
    return undefined;
  }

  /**
   * Verifies a part of `tree`, and returns the files that a new tree can share. If it has any damage, each file is
   * compared with the sender's first.
   */
  async #check(
    tree: StoredTree,
    draft: Draft,
    spool: Spool,
  ): Promise<{ readonly held: List<Held>; readonly rereadFrom: number } | undefined> {
    const index = await indexIfAny(tree, spool);
    if (!index) return undefined;
    const facts = await tree.facts();
    const share = await shareOf(index, facts.rereadFrom, spool);
    const damage = await tree.check(index, share, draft.dir, spool);
    if (damage) await this.#noteDamage(tree, damage, spool.signal);
    const held = heldOf(
      damage ? without(index, damage.entries) : index,
      !damage && facts.damage === "",
    );
    return { held, rereadFrom: (facts.rereadFrom + share.length) % index.length };
  }

  /** Marks `tree`, and every tree that shares a damaged file with it, as damaged. Returns the error to throw. */
  async #noteDamage(
    tree: StoredTree,
    { text, entries }: Damage,
    signal: AbortSignal,
  ): Promise<SwarmError> {
    // Mark this tree first, because a failing disk may abort the search for others.
    const error = await tree.noteDamage(text);
    const [inodes, sums] = [new KeyTable(), new KeyTable()];
    for await (const { inode } of tree.inodesOf(entries)) inodes.set(inode);
    for await (const { sum = "" } of entries) sums.set(sum);
    const others = inodes.isEmpty ? [] : await this.#beside(join(tree.dir, "../../.."), tree.id);
    for (const other of others.filter(({ id }) => id !== tree.id)) {
      await using spool = new Spool(signal);
      const index = await indexIfAny(other, spool);
      if (!index) continue;
      const alike = other.inodesOf(filtered(index, ({ sum = "" }) => sums.has(sum)));
      const shared = await firstIn(
        mapped(alike, ({ path, inode }) =>
          inode === UNREADABLE_INODE || inodes.has(inode) ? path : undefined,
        ),
      );
      if (shared !== undefined)
        await other.noteDamage(`${nameOf(shared)} differs from what was stored`);
    }
    return error;
  }

  async #finish(
    draft: Draft,
    backup: StoredBackup,
    replaces: boolean,
    signal: AbortSignal,
  ): Promise<void> {
    const state = await draft.state();
    if (!state.isComplete) throw new SwarmError("aborted", "the last pass has not ended");
    const built = join(draft.dir, "set");
    await mkdir(built, { mode: 0o700 });
    const { mustHaveRoom } = this.#modules;
    const data = join(built, "data");
    await using spool = new Spool(signal);
    const { index, addedBytes } = await assemble({ draft, state, data, mustHaveRoom, spool });
    await writeList(join(built, "index.gz"), index);
    const { usedBytes, count } = await Totals.of(distinct(index));
    const sizeBytes = usedBytes + count * HEADER_BYTES;
    const own = { sizeBytes, addedBytes, rereadFrom: state.rereadFrom };
    const facts = { version: TREE_FORMAT, ...factsOf(backup), ...own };
    await replaceFile(join(built, "set.json"), `${JSON.stringify(facts)}\n`);
    const target = this.#treeIn(this.#root, backup.id);
    await mkdir(dirname(target.dir), { recursive: true, mode: 0o700 });
    // The rename commits the tree, so everything else must be on disk first.
    for (const path of [join(built, "index.gz"), built]) await syncPath(path);
    const damaged = replaces ? await this.open(backup.id) : undefined;
    if (damaged?.dir === target.dir) await replaceParts(target, built, join(draft.dir, "replaced"));
    else if (await exists(target.dir)) await mustBeSame(target, index, spool);
    else await rename(built, target.dir);
    if (damaged) await this.#marks.clear(target.dir);
    for (const up of ["..", "../..", "../../.."]) await syncPath(join(target.dir, up));
    // A tree from before `--backup-dir` was set is in another directory.
    if (damaged && damaged.dir !== target.dir)
      await this.#removeFrom(join(damaged.dir, "../../.."), backup.id, signal);
    await removeAll(draft.dir, signal);
  }
}

/**
 * Moves the parts of the tree in `built` into `tree`, and the former files to `aside`. No rename can exchange two
 * directories. The tree's own directory stays, so after a crash the tree is still listed, as damaged if it has no files.
 */
async function replaceParts(tree: StoredTree, built: string, aside: string): Promise<void> {
  await rename(tree.data, aside).catch(orElse(undefined));
  for (const name of ["data", "index.gz", "set.json"])
    await rename(join(built, name), join(tree.dir, name));
  await syncPath(tree.dir);
}

/** Undefined for a tree whose index is damaged or too new, or that was removed meanwhile. */
async function indexIfAny(tree: StoredTree, spool: Spool): Promise<Spooled<Entry> | undefined> {
  try {
    return await tree.index(spool);
  } catch (error) {
    if (isSwarmError(error) && !spool.signal.aborted) return undefined;
    throw error;
  }
}

/**
 * Throws unless the existing tree has the same content. Nodes may share a directory, so another may have just written
 * the same backup.
 */
async function mustBeSame(tree: StoredTree, index: Spooled<Entry>, spool: Spool): Promise<void> {
  const stored = await tree.index(spool);
  const cursor = new Cursor(stored);
  let isSame = stored.length === index.length;
  for await (const { path, sum } of index) isSame &&= (await cursor.find(path))?.sum === sum;
  if (!isSame) throw new SwarmError("exists", `there is another backup ${tree.id} already`);
}
