/** Makes one backup set (a backup of each volume of a replica), stores it on up to two backup nodes, and expires older sets. */
import { backupId, parseBackupId } from "../../contract/backup-id.ts";
import { invalid, isSwarmError, SwarmError } from "../../lib/errors.ts";
import { copyId } from "../../model/data/volume-copies.ts";
import { make } from "../../proto/codec.ts";
import type { BackupKeepers, Node, StoredBackup, VolumeBackup } from "../../proto/generated.ts";
import { mustNotBeHalfRestored } from "../volumes/holds.ts";
import { type Client, warn } from "../node-work/client.ts";
import type { DataModules } from "../volumes/modules.ts";
import { Backup, holdsWritersFor, type Scheduled } from "./back-up.ts";
import { removeFile, type Catalog, type BackupNode } from "./catalog.ts";
import { makeRoomInShare, returnToShare } from "./disk-share.ts";
import { existingCopy, type FoundVolume } from "./find-copy.ts";
import { isTrusted, rankBackupNodes } from "./backup-nodes.ts";
import { constraintsFor, mayRead } from "./readers.ts";
import type { ReplicaVolumes } from "../store/backup-coverage.ts";
import { expired, retentionOf } from "./retention.ts";
import { withStallWatch } from "./stall-watch.ts";
import { ownNamesOf } from "./retention-state.ts";
import { volumeOf } from "../../model/backup-sets.ts";
import { SetWriter, type ReadOptions } from "./set-writer.ts";
import { replicasOn } from "./writers.ts";
import { noteMarks } from "./found-damage.ts";

export interface DueSet {
  readonly service: string;
  readonly own: ReplicaVolumes;
  readonly rule: VolumeBackup;
  readonly scheduled: Scheduled;
  /** The service's backups so far. */
  readonly catalog: Catalog;
  readonly leaderId: string;
  /** "user" or "team" for a manual backup, and empty for a scheduled one. */
  readonly requestedBy: string;
}

/**
 * Ranks the backup nodes. One with a `--backup-dir` and incremental backups of the service comes first, even before the
 * leader, because any other would need a full copy.
 */
function destinationsFor(
  { backupNodes, backups }: Catalog,
  leaderId: string,
): readonly BackupNode[] {
  const withTrees = new Set(backups.flatMap((one) => (one.isIncremental ? one.nodeId : [])));
  const hasTrees = ({ node, hasBackupDir }: BackupNode): number =>
    Number(hasBackupDir && withTrees.has(node.id));
  return rankBackupNodes(backupNodes, leaderId).toSorted((a, b) => hasTrees(b) - hasTrees(a));
}

/** Deletes a file that is not needed. A failure is only a warning. */
async function discard(
  file: StoredBackup,
  what: string,
  modules: DataModules,
  client: Client,
): Promise<void> {
  await removeFile(modules, file, client.signal).catch((error: unknown) => {
    if (client.signal.aborted || !isSwarmError(error)) throw error;
    warn(client, `${what} was not removed: ${error.message}`);
  });
}

export class ScheduledSet {
  /** Why the replica did not start again. The set still counts, since repeating the backup would displace older sets. */
  startError: SwarmError | undefined;
  readonly #due: DueSet;
  readonly #modules: DataModules;
  readonly #client: Client;
  /** The files on each node that has the whole set. */
  readonly #stored: (readonly StoredBackup[])[] = [];
  /** Earlier backups that their backup nodes know to be damaged. */
  readonly #damaged: StoredBackup[] = [];
  readonly #refusals: string[] = [];
  #backup: Backup | undefined;

  constructor(due: DueSet, modules: DataModules, client: Client) {
    this.#due = due;
    this.#modules = withStallWatch(modules, client);
    this.#client = client;
  }

  /** Whether a task was paused for the set, even if the backup then failed. */
  get hasPaused(): boolean {
    return this.#backup?.hasPaused ?? false;
  }

  /** A file for each volume, once the set is made. */
  get files(): readonly StoredBackup[] {
    return this.#stored[0] ?? [];
  }

  /** The nodes that have the whole set. */
  get keepers(): BackupKeepers {
    const nodeIds = this.#stored.flatMap(([file]) => file?.nodeId ?? []);
    return { nodeIds, backupId: this.files[0]?.id ?? "" };
  }

  /** Makes and stores the set. Returns why it exists only on the volumes' own node, or "" if another node has it. */
  async make(): Promise<string> {
    const { own, catalog, leaderId } = this.#due;
    const modules = this.#modules;
    const client = this.#client;
    const volumes: FoundVolume[] = [];
    for (const volume of own.volumes)
      volumes.push(await existingCopy({ volume, node: own.nodeId }, modules, client.signal));
    const ranked = destinationsFor(catalog, leaderId);
    const isAway = ({ node }: BackupNode): boolean => node.id !== own.nodeId;
    // Another machine is preferred, because the set should outlive this one.
    const awayFirst = [
      ...ranked.filter(isAway),
      ...ranked.filter((backupNode) => !isAway(backupNode)),
    ];
    const passphrase = await modules.backupPassphrase?.();
    const getsAsIs = ({ node }: BackupNode): boolean =>
      passphrase !== undefined || this.#mayRead(node);
    const first = await this.#writeFirst(volumes, awayFirst.filter(getsAsIs), passphrase);
    // A second copy is needed in case the replica moves to the node with the first, or both nodes are lost.
    // A worker that must not read the set gets that copy only if it has a --backup-dir, or no other machine has the first.
    // The volumes' own node comes last, unless it has the only --backup-dir: users make their own copies from there.
    const lacksDir = !first.hasBackupDir && ranked.some(({ hasBackupDir }) => hasBackupDir);
    const needsEncrypted = (backupNode: BackupNode): boolean =>
      !isAway(first) && !getsAsIs(backupNode);
    const seconds = (lacksDir ? ranked : awayFirst).filter(
      (backupNode) => backupNode !== first && (isTrusted(backupNode) || needsEncrypted(backupNode)),
    );
    await this.#writeSecond(seconds, passphrase !== undefined);
    return this.#isOnOtherNode ? "" : this.#whyNot();
  }

  /** Records the earlier backups that their nodes know to be damaged, so that they are repaired. */
  async noteDamage(): Promise<void> {
    await noteMarks(this.#older(), this.#modules, this.#client.signal);
  }

  /** Deletes the sets that expire because of this one. The caller must have recorded this set in the store first. */
  async expireOlder(): Promise<void> {
    const { rule, scheduled } = this.#due;
    const { store, clock } = this.#modules;
    const service = store.view.service.get(scheduled.replica.serviceId);
    // The sets of a removed service stay.
    if (!service) return;
    const retention = retentionOf(store.view, service, rule, this.files, clock.now());
    for (const file of expired([...this.#older(), ...this.#stored.flat()], retention))
      await discard(file, "an old backup", this.#modules, this.#client);
    for (const [file] of scheduled.isUnasked ? this.#stored : []) {
      const node = file?.isIncremental && store.view.node.get(file.nodeId);
      if (node) this.#warnOfEviction(await returnToShare(node, this.#modules, this.#client.signal));
    }
  }

  /** The service's earlier backups; none if it was removed. */
  #older(): readonly StoredBackup[] {
    const { catalog, scheduled } = this.#due;
    const { view } = this.#modules.store;
    const service = view.service.get(scheduled.replica.serviceId);
    const names = service ? ownNamesOf(view, service) : [];
    const latestOf = (file: StoredBackup): StoredBackup =>
      this.#damaged.find(({ id, nodeId }) => id === file.id && nodeId === file.nodeId) ?? file;
    return catalog.backups
      .filter(({ id }) => names.includes(parseBackupId(id)?.service ?? ""))
      .map(latestOf);
  }

  get #isOnOtherNode(): boolean {
    return this.#stored.flat().some(({ nodeId }) => nodeId !== this.#due.own.nodeId);
  }

  #mayRead(node: Node): boolean {
    const { own, scheduled } = this.#due;
    return mayRead(this.#modules.store.view, node, scheduled.replica.serviceId, own);
  }

  /** Makes the set on the first of `candidates` that has room for it, and returns that node. */
  async #writeFirst(
    volumes: readonly FoundVolume[],
    candidates: readonly BackupNode[],
    passphrase: string | undefined,
  ): Promise<BackupNode> {
    const { rule, scheduled } = this.#due;
    const modules = this.#modules;
    const client = this.#client;
    const how = { passphrase, isBrief: holdsWritersFor(rule) };
    using backup = (this.#backup = new Backup(volumes, { ...rule, scheduled }, modules, client));
    await backup.begin();
    // Room is found, and most files are copied, before any replica stops.
    const ahead = await this.#copyAhead(volumes, candidates, how);
    await using writer = ahead.writer;
    try {
      const sources = await backup.quiesce(writer);
      // The volumes are leased by now, so no restore can start after this check.
      const sharers = replicasOn(modules.store.view, volumes);
      mustNotBeHalfRestored(modules.store.view, [scheduled.replica, ...sharers]);
      // Describe the set again, so that its date is the moment of the consistent state.
      const set = this.#describe(volumes, passphrase !== undefined);
      for (const source of sources)
        for (const file of set.filter((one) => volumeOf(one) === source.volume.name))
          await writer.read(source, { ...file, wasAtRest: !source.hasDump }, how);
      await backup.verify();
      await backup.end().catch((error: unknown) => {
        if (client.signal.aborted || !isSwarmError(error)) throw error;
        this.startError = new SwarmError(error.code, `the set was stored, but ${error.message}`);
      });
      await writer.finish();
    } catch (error) {
      // The replicas must not wait for the cleanup.
      backup[Symbol.dispose]();
      // A part of a set is of no use, and further attempts would fill the disk with such parts.
      // There is one only if `finish` has failed halfway, or on a node of 0.6.0.
      for (const file of client.signal.aborted ? [] : writer.written)
        await discard(file, "a part of a failed backup", modules, client);
      throw error;
    }
    this.#noteStored(writer);
    return ahead.destination;
  }

  /** Copies the volumes, while their replicas run, to the first of `candidates` that has room for them. */
  async #copyAhead(
    volumes: readonly FoundVolume[],
    candidates: readonly BackupNode[],
    how: ReadOptions,
  ): Promise<{ readonly destination: BackupNode; readonly writer: SetWriter }> {
    const { scheduled } = this.#due;
    const modules = this.#modules;
    const client = this.#client;
    const planned = this.#describe(volumes, how.passphrase !== undefined);
    const status = modules.store.view.service.get(scheduled.replica.serviceId)?.backupStatus;
    for (const destination of candidates) {
      const { node } = destination;
      const writer = new SetWriter(node.id, modules, client);
      try {
        if (scheduled.isUnasked)
          this.#warnOfEviction(await makeRoomInShare(node, planned, modules, client.signal));
        await writer.prepare(planned, volumes, how);
        return { destination, writer };
      } catch (error) {
        // After an interrupted transfer, retry this node, which needs only the changes, rather than send everything to
        // another. If the previous attempt failed too, move on: the node may have a bad disk.
        if (writer.wasInterrupted && !status?.error) throw error;
        this.#noteRefusal(destination, error);
      }
    }
    throw new SwarmError("exhausted", `no node can store the backup: ${this.#whyNot()}`);
  }

  /** Copies the set to the first of `candidates` that can store it, if there is one. */
  async #writeSecond(candidates: readonly BackupNode[], hasPassphrase: boolean): Promise<void> {
    const { files } = this;
    const modules = this.#modules;
    const client = this.#client;
    for (const destination of candidates) {
      const { node } = destination;
      try {
        if (this.#due.scheduled.isUnasked)
          this.#warnOfEviction(await makeRoomInShare(node, files, modules, client.signal));
        await using writer = new SetWriter(node.id, modules, client);
        const isAsIs = hasPassphrase || this.#mayRead(node);
        await (isAsIs
          ? writer.copy(files)
          : writer.copyEncrypted(files).then(() => writer.finish()));
        return this.#noteStored(writer);
      } catch (error) {
        // Copying has shown that the first copy is damaged. It must not count as a backup.
        if (isSwarmError(error, "invalid"))
          for (const file of files) await discard(file, "a damaged backup", modules, client);
        this.#noteRefusal(destination, error);
      }
    }
  }

  #warnOfEviction(warning: string): void {
    if (warning !== "") warn(this.#client, warning);
  }

  #noteStored({ written, damaged }: SetWriter): void {
    this.#stored.push(written);
    this.#damaged.push(...damaged);
  }

  /** Notes why a node has not stored the set. Throws the error instead if no other node could store the set either. */
  #noteRefusal(destination: BackupNode, error: unknown): void {
    if (this.#client.signal.aborted || !isSwarmError(error) || error.code === "invalid")
      throw error;
    this.#refusals.push(error.message);
    if (isTrusted(destination)) warn(this.#client, error.message);
  }

  #describe(volumes: readonly FoundVolume[], isEncrypted: boolean): readonly StoredBackup[] {
    const { service, own, scheduled } = this.#due;
    const { store, clock, nodes } = this.#modules;
    const madeAtMs = clock.now();
    const wasStopped = store.view.service.get(scheduled.replica.serviceId)?.spec?.stopped ?? false;
    const constraints = constraintsFor(store.view, scheduled.replica.serviceId, own);
    return volumes.map(({ nodeId, volume, sizeBytes }) => {
      const id = backupId({ service, slot: own.place, volume: volume.name, madeAtMs, isEncrypted });
      if (!parseBackupId(id)) throw invalid(`"${volume.name}" is not a valid name for a volume`);
      const copy = store.view.volumeCopy.get(copyId(nodeId, volume));
      return make("StoredBackup", {
        id,
        sizeBytes: Math.max(0, sizeBytes),
        runtime: volume.runtime,
        teamId: copy && !copy.isBound ? copy.teamId : "",
        dataId: copy?.dataId ?? "",
        isEmpty: copy?.isEmpty ?? false,
        imagePath: copy?.imagePath ?? "",
        sourceNodeId: nodeId,
        sourceHostname: nodes.nameOf(nodeId),
        setVolumes: own.volumes.map(({ name }) => name),
        wasStopped,
        constraints: constraints ?? [],
        knowsConstraints: constraints !== undefined,
        requestedBy: this.#due.requestedBy,
        isUnasked: scheduled.isUnasked ?? false,
      });
    });
  }

  #whyNot(): string {
    const silent = this.#due.catalog.skippedNodes.map(({ reason }) => reason);
    return this.#refusals[0] ?? silent[0] ?? "the swarm has no other node";
  }
}
