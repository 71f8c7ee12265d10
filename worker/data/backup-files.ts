/**
 * The scheduled backups that this node keeps, mostly of other nodes' volumes. An archive is `volumes/ID`, and
 * `volume-index/ID.json` holds its origin and checksum. Incremental backups ("trees") are in `trees/tree-store.ts`.
 */
import { createHash } from "node:crypto";
import { basename, dirname, join } from "node:path";
import { crc32 } from "node:zlib";
import { CHUNK_BYTES } from "../../lib/chunks.ts";
import { invalid, SwarmError } from "../../lib/errors.ts";
import { writeProved, type ProvedFileModules } from "../../lib/proved-file.ts";
import { formatBytes } from "../../lib/units.ts";
import type { AccessOutput, BackupFileWork, StoredBackup } from "../../proto/generated.ts";
import type { BackupStore } from "../runtime/node-data.ts";
import { activityOf } from "./activity.ts";
import {
  backupFrom,
  checked,
  factsOf,
  idsIn,
  orElse,
  readFacts,
  inodeReserveOf,
  reserveOf,
} from "./backup-directory.ts";
import {
  DiskTurn,
  chunksIn,
  existing,
  exists,
  mkdir,
  rename,
  replaceFile,
  rm,
  stat,
  statfs,
  syncPath,
} from "./backup-disk.ts";
import { draftPrefixOf, removeLeftovers, UNFINISHED } from "./backup-drafts.ts";
import { inDataProcess } from "./process/data-process.ts";
import { DamageMarks } from "./trees/damage-marks.ts";
import { TreeStore, type ParentCalls, type TreeDirs } from "./trees/tree-store.ts";

const ARCHIVES = "volumes";
const INDEX = "volume-index";
const INDEX_FORMAT = 1;
/** Free space is checked again after this many bytes. */
const LOOK_EVERY_BYTES = 16 << 20;

export interface BackupFilesOptions {
  readonly stateDir: string;
  /** `--backup-dir`. @default `backups` in the state directory */
  readonly chosenDir?: string | undefined;
}

const archiveIn = (dir: string, id: string): string => join(dir, ARCHIVES, id);
const indexIn = (dir: string, id: string): string => join(dir, INDEX, `${id}.json`);
/** The name of a backup's draft, which replaces its ID in paths. */
const draftOf = (id: string): string =>
  join(UNFINISHED, draftPrefixOf(id), `${basename(id)}.draft`);

async function sha256Of(chunks: AsyncIterable<Uint8Array>): Promise<string> {
  const hash = createHash("sha256");
  for await (const chunk of chunks) hash.update(chunk);
  return hash.digest("hex");
}

/** A backup as its index entry describes it. Without an entry, only the ID is known. */
async function describe(dir: string, id: string): Promise<StoredBackup> {
  const path = indexIn(dir, id);
  const index = await readFacts(path);
  const isDamaged = index["version"] === undefined && (await exists(path));
  const backup = backupFrom(id, index["version"] === INDEX_FORMAT ? index : {});
  return { ...backup, damage: isDamaged ? `${path} cannot be read` : "" };
}

export class BackupFiles implements BackupStore {
  readonly isChosen: boolean;
  /** Where new backups go. */
  readonly dir: string;
  readonly #stateDir: string;
  /** Backups from before `--backup-dir` was set remain readable. */
  readonly #dirs: readonly string[];
  readonly #modules: ProvedFileModules;
  readonly #treeDirs: TreeDirs;
  readonly #parentCalls: ParentCalls;
  readonly #trees: TreeStore;

  constructor({ stateDir, chosenDir }: BackupFilesOptions, modules: ProvedFileModules) {
    const usual = join(stateDir, "backups");
    this.isChosen = chosenDir !== undefined;
    this.#stateDir = stateDir;
    this.dir = chosenDir ?? usual;
    this.#dirs = [...new Set([this.dir, usual])];
    this.#modules = modules;
    const mustHaveRoom = async (bytes: number, count: number): Promise<void> => {
      await this.mustHaveRoom(bytes);
      await this.#mustHaveInodes(count);
    };
    this.#treeDirs = { dir: this.dir, dirs: this.#dirs };
    this.#parentCalls = { mustHaveRoom, marks: new DamageMarks(stateDir) };
    this.#trees = new TreeStore(this.#treeDirs, { ...modules, ...this.#parentCalls });
  }

  async list(service: string): Promise<readonly StoredBackup[]> {
    const found = new Map<string, StoredBackup>();
    for (const dir of this.#dirs)
      for await (const id of idsIn(archiveIn(dir, ""), service)) {
        const file = await stat(archiveIn(dir, id)).catch(orElse(undefined));
        if (file?.isFile() && !found.has(id))
          found.set(id, { ...(await describe(dir, id)), sizeBytes: file.size });
      }
    for (const tree of await this.#trees.list(service))
      if (!found.has(tree.id)) found.set(tree.id, tree);
    return [...found.values()];
  }

  async mustHaveRoom(bytes: number): Promise<void> {
    await mkdir(this.dir, { recursive: true, mode: 0o700 });
    const { bavail, bsize, blocks } = await statfs(this.dir);
    const isShared = (await stat(this.dir)).dev === (await stat(this.#stateDir)).dev;
    const reserve = reserveOf(blocks * bsize, isShared);
    if (bavail * bsize >= bytes + reserve) return;
    const kept = `${formatBytes(reserve)} must stay free${isShared ? " for the node's state" : ""}`;
    const needs = bytes > CHUNK_BYTES ? `it needs ${formatBytes(bytes)}, ` : "";
    const text = `${this.dir} has no room for the backup: ${needs}${formatBytes(bavail * bsize)} are free, and ${kept}. Free some space, or give swarmd a --backup-dir on another disk`;
    throw new SwarmError("exhausted", text);
  }

  async #mustHaveInodes(count: number): Promise<void> {
    const { files, ffree } = await statfs(this.dir);
    const reserve = inodeReserveOf(files);
    // A file system without an inode limit reports zero inodes.
    if (files === 0 || ffree >= count + reserve) return;
    const needs = count > 0 ? `it needs ${count} inodes, ` : "";
    const text = `${this.dir} has no room for the backup: ${needs}${ffree} inodes are free, and ${reserve} must stay free. Remove some files, or give swarmd a --backup-dir on another disk`;
    throw new SwarmError("exhausted", text);
  }

  async write(
    backup: StoredBackup,
    content: AsyncIterable<Uint8Array>,
    signal: AbortSignal,
  ): Promise<void> {
    const id = checked(backup.id);
    if (await exists(archiveIn(this.dir, id))) return this.#mustBeSame(id, await sha256Of(content));
    await this.#writeAs(id, backup, content, signal);
    await this.#syncParents(id);
  }

  async writeDraft(
    backup: StoredBackup,
    content: AsyncIterable<Uint8Array>,
    signal: AbortSignal,
  ): Promise<void> {
    await this.#writeAs(draftOf(backup.id), backup, content, signal);
  }

  async finishDraft(id: string, signal: AbortSignal, replaces = false): Promise<void> {
    const { dir } = this;
    const draft = draftOf(id);
    if (!(await exists(archiveIn(dir, draft))))
      throw new SwarmError("aborted", `the draft of backup ${id} is gone: try again`);
    if (replaces && (await this.#dirsWithArchive(id)).length === 0) await this.#trees.open(id);
    if (!replaces && (await exists(archiveIn(dir, id))))
      await this.#mustBeSame(id, (await describe(dir, draft)).sha256);
    else
      // Renaming the archive commits the backup, so its index entry must be on disk first.
      for (const pathIn of [indexIn, archiveIn]) {
        await mkdir(dirname(pathIn(dir, id)), { recursive: true, mode: 0o700 });
        await rename(pathIn(dir, draft), pathIn(dir, id));
        await syncPath(dirname(pathIn(dir, id)));
      }
    await this.#syncParents(id);
    // A repair deletes the damaged tree. A damaged archive in the other backup directory stays, hidden by this one until
    // both expire, because a link or a mount may make the two directories the same.
    if (replaces) await this.#trees.remove(id, signal);
    await this.discardDrafts(id, signal);
  }

  async discardDrafts(id: string, signal: AbortSignal): Promise<void> {
    for (const root of [ARCHIVES, INDEX])
      await removeLeftovers(join(this.dir, root), id, this.#modules.clock.now(), signal);
  }

  async #writeAs(
    name: string,
    backup: StoredBackup,
    content: AsyncIterable<Uint8Array>,
    signal: AbortSignal,
  ): Promise<void> {
    const path = archiveIn(this.dir, name);
    const index = indexIn(this.dir, name);
    for (const file of [path, index]) await mkdir(dirname(file), { recursive: true, mode: 0o700 });
    const hash = createHash("sha256");
    // Reading back looks only for a faulty disk. A CRC finds that in a tenth of the time of a second SHA-256.
    let crc = 0;
    const activity = activityOf(signal);
    let flush: Disposable | undefined;
    // `writeProved` holds one of the limited disk threads for its own calls. Release it while waiting for each chunk.
    using turn = new DiskTurn();
    async function* inTurns(chunks: AsyncIterable<Uint8Array>): AsyncIterable<Uint8Array> {
      turn.release();
      for await (const chunk of chunks) {
        await turn.take();
        yield chunk;
        turn.release();
        activity?.step();
      }
      await turn.take();
      flush ??= activity?.flushing();
    }
    const prove = async (written: AsyncIterable<Uint8Array>): Promise<void> => {
      let readCrc = 0;
      for await (const chunk of written) {
        readCrc = crc32(chunk, readCrc);
        activity?.step();
        await turn.take();
      }
      turn.release();
      if (readCrc !== crc)
        throw new SwarmError("aborted", `${path} differs from what was written: check the disk`);
      // Written before the archive gets its final name, so that it is never listed without its origin.
      const facts = factsOf({ ...backup, sha256: hash.digest("hex") });
      await replaceFile(index, `${JSON.stringify({ version: INDEX_FORMAT, ...facts })}\n`);
      await turn.take();
    };
    const chunks = this.#whileRoom(content, (chunk) => {
      hash.update(chunk);
      crc = crc32(chunk, crc);
    });
    await turn.take();
    await writeProved(
      { path, replace: false, signal },
      inTurns(chunks),
      prove,
      this.#modules,
    ).finally(() => flush?.[Symbol.dispose]());
  }

  async #syncParents(id: string): Promise<void> {
    for (const file of [archiveIn(this.dir, id), indexIn(this.dir, id)])
      for (const up of ["../..", "../../..", "../../../.."]) await syncPath(join(file, up));
  }

  async *read(id: string, signal: AbortSignal): AsyncIterable<Uint8Array> {
    const [dir] = await this.#dirsWithArchive(id);
    if (dir === undefined) return yield* this.#readTree(id, signal);
    const { sha256 } = await describe(dir, id);
    const hash = createHash("sha256");
    for await (const chunk of chunksIn(archiveIn(dir, id))) {
      hash.update(chunk);
      yield chunk;
    }
    if (sha256 !== "" && sha256 !== hash.digest("hex"))
      throw invalid(`backup ${id} is damaged: its checksum has changed`);
  }

  async *#readTree(id: string, signal: AbortSignal): AsyncIterable<Uint8Array> {
    const modules = { parent: this.#parentCalls, clock: this.#modules.clock, signal };
    for await (const output of inDataProcess("readTree", [this.#treeDirs, id], modules))
      if (output.kind === "stdout") yield output.stdout;
  }

  #dirsWithArchive(id: string): Promise<readonly string[]> {
    return existing(this.#dirs, (one) => archiveIn(one, checked(id)));
  }

  async remove(id: string, signal?: AbortSignal): Promise<void> {
    for (const dir of this.#dirs) {
      await rm(archiveIn(dir, checked(id)), { force: true });
      await rm(indexIn(dir, id), { force: true });
    }
    await this.#trees.remove(id, signal);
  }

  treeStep(
    work: BackupFileWork,
    input: AsyncIterable<Uint8Array>,
    signal: AbortSignal,
  ): AsyncIterable<AccessOutput> {
    const modules = { input, parent: this.#parentCalls, clock: this.#modules.clock, signal };
    return inDataProcess("treeStep", [this.#treeDirs, work], modules);
  }

  /**
   * Throws unless the existing backup `id` has this checksum. Nodes may share a directory, so another may have just
   * written the same backup.
   */
  async #mustBeSame(id: string, sha256: string): Promise<void> {
    if (sha256 !== (await describe(this.dir, id)).sha256)
      throw new SwarmError("exists", `there is another backup ${id} already`);
  }

  async *#whileRoom(
    content: AsyncIterable<Uint8Array>,
    onChunk: (chunk: Uint8Array) => void,
  ): AsyncIterable<Uint8Array> {
    let allowedBytes = 0;
    for await (const chunk of content) {
      if (allowedBytes < chunk.length) {
        allowedBytes = chunk.length + LOOK_EVERY_BYTES;
        await this.mustHaveRoom(chunk.length);
      }
      allowedBytes -= chunk.length;
      onChunk(chunk);
      yield chunk;
    }
  }
}
