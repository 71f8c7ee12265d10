/**
 * Writes one backup set (a backup of each volume of a replica) to one node that stores backups: as trees (incremental
 * copies of the directories), or else as tar archives. A "draft" is a backup that is not finished yet.
 */
import { failedPrecondition, isSwarmError, SwarmError } from "../../lib/errors.ts";
import { volumeOf } from "../../model/backup-sets.ts";
import { keepsArchiveDrafts, keepsSealedSets } from "../../model/capability.ts";
import { make } from "../../proto/codec.ts";
import { BackupFileWorkStep as Step, type StoredBackup } from "../../proto/generated.ts";
import type { Client } from "../node-work/client.ts";
import type { End } from "../node-work/node-calls.ts";
import type { DataModules } from "../volumes/modules.ts";
import { onFiles, readFile } from "./catalog.ts";
import type { FoundVolume } from "./find-copy.ts";
import { storedKey } from "./swarm-key.ts";
import {
  copyFile,
  copySealed,
  discardDraft,
  onChangedFiles,
  sendArchive,
  type Source,
} from "./transfer.ts";
import { TreeTransfer } from "./tree-transfer.ts";

const REASON_CHARS_MAX = 300;

export interface ReadOptions {
  /** Encrypts the set, which then consists of archives. */
  readonly passphrase: string | undefined;
  /** Whether the tasks that write will be paused or stopped, so that the last rsync pass over a tree must be short. */
  readonly isBrief: boolean;
}

export class SetWriter implements AsyncDisposable {
  /** The files that the backup node has stored. */
  readonly written: StoredBackup[] = [];
  /** The backup node's earlier backups of these volumes that it knows to be damaged. */
  readonly damaged: StoredBackup[] = [];
  /**
   * Whether {@link prepare} failed during the transfer. The cause may then be the sender or the network, not the backup
   * node.
   */
  wasInterrupted = false;
  readonly #nodeId: string;
  readonly #modules: DataModules;
  readonly #client: Client;
  /** By the name of the volume; empty for archives. */
  readonly #trees = new Map<string, TreeTransfer>();
  readonly #read: StoredBackup[] = [];
  /** The archives that were begun and not finished. */
  readonly #drafts = new Set<StoredBackup>();
  /** A node of 0.6.0 has no drafts of archives, and stores each one at once. */
  readonly #keepsDrafts: boolean;
  #fullReason = "";

  constructor(nodeId: string, modules: DataModules, client: Client) {
    this.#nodeId = nodeId;
    this.#modules = modules;
    this.#client = client;
    const description = modules.store.view.node.get(nodeId)?.description;
    this.#keepsDrafts = !description || keepsArchiveDrafts(description);
  }

  /** Whether {@link read} sends whole volumes. Known after {@link prepare}. */
  get isArchive(): boolean {
    return this.#fullReason !== "";
  }

  /** Does all that needs no stop or pause. Throws `exhausted` if the set would not fit. */
  async prepare(
    set: readonly StoredBackup[],
    volumes: readonly FoundVolume[],
    { passphrase, isBrief }: ReadOptions,
  ): Promise<void> {
    // Delete the drafts of an interrupted attempt first, since they may take the room that this one needs.
    for (const file of this.#keepsDrafts ? set : [])
      await this.#modules.nodes.call(this.#step(Step.DISCARD_DRAFTS, file), this.#client.signal);
    const reason = passphrase === undefined ? "" : "it is encrypted";
    await this.#tryTrees(set, reason, async (tree, file) => {
      for (const found of volumes.filter(({ volume }) => volume.name === volumeOf(file)))
        await tree.copyAhead(found, isBrief).catch((error: unknown) => {
          this.wasInterrupted =
            !isSwarmError(error, "exhausted") && !isSwarmError(error, "unimplemented");
          throw error;
        });
    });
  }

  /** Transfers one volume. Resolves as soon as the volume is no longer being read, so that its tasks can resume. */
  async read(
    source: Source,
    file: StoredBackup,
    { passphrase, isBrief }: ReadOptions,
  ): Promise<void> {
    const own = this.#own(file);
    const tree = this.#trees.get(volumeOf(file));
    if (tree) await tree.readRest(source, isBrief);
    else {
      if (this.#keepsDrafts) this.#drafts.add(own);
      const end = this.#step(this.#keepsDrafts ? Step.WRITE_DRAFT : Step.WRITE, own);
      const sent = await sendArchive(source, end, passphrase, this.#modules, this.#client);
      if (!this.#keepsDrafts) this.written.push(own);
      if (sent.hasChanged) onChangedFiles(source);
    }
    this.#read.push(own);
  }

  /** Stores what has been read. Until then it is neither listed nor restored. */
  async finish(): Promise<void> {
    // Wait for all passes first. One that ended while another volume was being verified would look stalled.
    for (const tree of this.#trees.values()) await tree.sent();
    for (const file of this.#read.filter(({ isIncremental }) => isIncremental)) {
      await this.#trees.get(volumeOf(file))?.finish(file);
      this.written.push(file);
    }
    for (const file of this.#drafts) {
      await this.#modules.nodes.call(this.#step(Step.FINISH_DRAFT, file), this.#client.signal);
      this.#drafts.delete(file);
      this.written.push(file);
    }
  }

  /**
   * Copies the set that another backup node has.
   * @throws SwarmError `invalid` if that is damaged
   */
  async copy(files: readonly StoredBackup[]): Promise<void> {
    // After a repair, a set may have both trees and archives.
    const reason = files.find(({ fullReason }) => fullReason !== "")?.fullReason ?? "";
    try {
      await this.#tryTrees(files, reason, (tree, file) => tree.copyFrom(file));
      if (this.#trees.size > 0) this.#read.push(...files.map((file) => this.#own(file)));
      await this.finish();
    } catch (error) {
      // Read the source in full, so that its node marks the damaged sets and stops sharing their files with new ones.
      if (isSwarmError(error, "invalid"))
        for (const file of files)
          for await (const _ of readFile(this.#modules, file, this.#client.signal));
      // The source was read without an error, so the fault is in the transfer or on this backup node.
      throw isSwarmError(error, "invalid")
        ? new SwarmError("aborted", error.message, { cause: error })
        : error;
    }
    for (const file of this.#trees.size > 0 ? [] : files) {
      await copyFile(file, this.#own(file), this.#modules, this.#client);
      this.written.push(this.#own(file));
    }
  }

  /**
   * Like {@link copy}, for a backup node that must not read the set. It gets archives encrypted with the swarm's key,
   * which stay drafts until {@link finish}.
   */
  async copyEncrypted(files: readonly StoredBackup[]): Promise<void> {
    const modules = this.#modules;
    const description = modules.store.view.node.get(this.#nodeId)?.description;
    if (!description || !keepsSealedSets(description))
      throw failedPrecondition(
        `node ${modules.nodes.nameOf(this.#nodeId)} may not run the service, and cannot store an encrypted copy until it is upgraded`,
      );
    const key = await storedKey(modules, this.#client.signal);
    this.#fullReason = "its node may not run the service, so it is encrypted";
    await this.#mustHaveRoom(files);
    for (const file of files) {
      const copy = { ...this.#own(file), isSealed: true };
      await modules.nodes.call(this.#step(Step.DISCARD_DRAFTS, copy), this.#client.signal);
      this.#drafts.add(copy);
      await copySealed(file, this.#step(Step.WRITE_DRAFT, copy), key, modules, this.#client);
    }
  }

  async [Symbol.asyncDispose](): Promise<void> {
    for (const tree of this.#trees.values()) await tree[Symbol.asyncDispose]();
    this.#trees.clear();
    for (const file of this.#drafts)
      await discardDraft(this.#step(Step.DISCARD_DRAFTS, file), this.#modules, this.#client);
    this.#drafts.clear();
  }

  #step(step: Step, backup: StoredBackup): End {
    return onFiles(this.#nodeId, { step, backup });
  }

  #own(file: StoredBackup): StoredBackup {
    const fullReason = this.#fullReason;
    return { ...file, nodeId: this.#nodeId, isIncremental: fullReason === "", fullReason };
  }

  /**
   * Begins a tree for each file and calls `fill` on it. Falls back to archives if `reason` is not empty, or a node
   * cannot transfer trees.
   */
  async #tryTrees(
    set: readonly StoredBackup[],
    reason: string,
    fill: (tree: TreeTransfer, file: StoredBackup) => Promise<void>,
  ): Promise<void> {
    this.#fullReason = reason;
    try {
      for (const file of this.#fullReason === "" ? set : []) {
        const tree = new TreeTransfer(this.#own(file), this.#modules, this.#client);
        this.#trees.set(volumeOf(file), tree);
        this.damaged.push(...(await tree.begin()));
        await fill(tree, file);
      }
    } catch (error) {
      await this[Symbol.asyncDispose]();
      if (!isSwarmError(error, "unimplemented")) throw error;
      this.#fullReason = error.message.slice(0, REASON_CHARS_MAX);
    }
    // Only archives need this check. For a tree, the backup node checks its space in each pass.
    if (this.#fullReason !== "") await this.#mustHaveRoom(set);
  }

  async #mustHaveRoom(set: readonly StoredBackup[]): Promise<void> {
    const { nodes } = this.#modules;
    const sizeBytes = set.reduce((sum, file) => sum + file.sizeBytes, 0);
    const backup = make("StoredBackup", { sizeBytes });
    await nodes.call(this.#step(Step.CHECK_ROOM, backup), this.#client.signal);
  }
}
