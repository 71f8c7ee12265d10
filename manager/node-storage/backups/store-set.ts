/** One set of a replica's backups: it is made, stored on other nodes, and replaces older ones. */
import { backupId, parseBackupId } from "../../../contract/backup-id.ts";
import { failedPrecondition, invalid, isSwarmError, SwarmError } from "../../../lib/errors.ts";
import { hasFeature } from "../../../model/node-features.ts";
import { copyId } from "../../../model/data/volume-copies.ts";
import { make } from "../../../proto/codec.ts";
import {
  BackupFileWorkStep as Step,
  type StoredBackup,
  type VolumeBackup,
} from "../../../proto/generated.ts";
import { mustNotBeHalfRestored } from "../holds.ts";
import { type Client, warn } from "../../node-work/client.ts";
import type { DataModules } from "../modules.ts";
import { Backup, type Scheduled } from "./back-up.ts";
import { onFiles, removeFile, type Catalog, type BackupNode } from "./catalog.ts";
import { existingCopy, type FoundVolume } from "./find-copy.ts";
import { isTrusted, rankKeepers } from "./keepers.ts";
import type { ReplicaVolumes } from "./replica-volumes.ts";
import { expired, retentionOf } from "./retention.ts";
import { ownNamesOf } from "./standing.ts";
import { volumeOf } from "../../../model/backup-sets.ts";
import { copyFile, storeArchive } from "./transfer.ts";

export interface DueSet {
  readonly service: string;
  readonly own: ReplicaVolumes;
  readonly rule: VolumeBackup;
  readonly scheduled: Scheduled;
  /** The service's backups so far. */
  readonly catalog: Catalog;
  readonly leaderId: string;
  /** As in `StoredBackup`. */
  readonly requestedBy: string;
}

export class ScheduledSet {
  /** Why the replica does not run again. The set counts all the same: repeating it would displace older ones. */
  startError: SwarmError | undefined;
  readonly #due: DueSet;
  readonly #modules: DataModules;
  readonly #client: Client;
  /** The files on each node that has the whole set. */
  readonly #stored: (readonly StoredBackup[])[] = [];
  readonly #refusals: string[] = [];

  constructor(due: DueSet, modules: DataModules, client: Client) {
    this.#due = due;
    this.#modules = modules;
    this.#client = client;
  }

  /** Returns why the set exists only on the volumes' own machine; empty if another machine has it. */
  async make(): Promise<string> {
    const { own, rule, scheduled, catalog, leaderId } = this.#due;
    const modules = this.#modules;
    const client = this.#client;
    const volumes: FoundVolume[] = [];
    for (const volume of own.volumes)
      volumes.push(await existingCopy({ volume, node: own.nodeId }, modules, client.signal));
    const passphrase = await modules.backupPassphrase?.();
    const set = this.#describe(volumes, passphrase !== undefined);
    const ranked = rankKeepers(catalog.keepers, leaderId);
    const isAway = ({ node }: BackupNode): boolean => node.id !== own.nodeId;
    const awayFirst = [...ranked.filter(isAway), ...ranked.filter((keeper) => !isAway(keeper))];
    // Room is found before any replica stops. Another machine is preferred, because the set should outlive this one.
    const first = await this.#firstTo(awayFirst, (nodeId) => this.#checkKeeper(nodeId, set));
    if (!first)
      throw new SwarmError("exhausted", `no node can store the backup: ${this.#whyNot()}`);
    const files = set.map((file) => ({ ...file, nodeId: first.node.id }));
    const written: StoredBackup[] = [];
    try {
      await new Backup(volumes, { ...rule, scheduled }, modules, client).make(async (source) => {
        // The volumes are leased by now, so no restore is changing them.
        mustNotBeHalfRestored(modules.store.view, [scheduled.replica]);
        for (const file of files.filter((one) => volumeOf(one) === source.volume.name)) {
          await storeArchive(source, file, passphrase, modules, client);
          written.push(file);
        }
      });
    } catch (error) {
      if (client.signal.aborted) throw error;
      // With all files written, only a later step has failed, such as the start of the replica. The set counts.
      if (written.length === files.length && isSwarmError(error))
        this.startError = new SwarmError(error.code, `the set was stored, but ${error.message}`);
      else {
        // A part of a set is of no use, and further attempts would fill the disk with such parts.
        for (const file of written) await this.#remove(file, "a part of a failed backup");
        throw error;
      }
    }
    this.#stored.push(files);
    // A second copy is needed in case the replica moves to the node with the first, or both nodes are lost.
    // The volumes' own node comes last, unless it has the only --backup-dir: users make their own copies from there.
    const lacksDir = !first.hasBackupDir && ranked.some(({ hasBackupDir }) => hasBackupDir);
    const seconds = (lacksDir ? ranked : awayFirst).filter(
      (keeper) => keeper !== first && isTrusted(keeper),
    );
    await this.#firstTo(seconds, async (nodeId) => {
      await this.#checkKeeper(nodeId, set);
      for (const file of files) await copyFile(file, nodeId, modules, client);
      this.#stored.push(set.map((file) => ({ ...file, nodeId })));
    }).catch(async (error: unknown) => {
      // Copying has shown that the first set is damaged. It must not count as a backup.
      if (isSwarmError(error, "invalid"))
        for (const file of files) await this.#remove(file, "a damaged backup");
      throw error;
    });
    return this.#stored.flat().some(({ nodeId }) => nodeId !== own.nodeId) ? "" : this.#whyNot();
  }

  /** Removes the sets that this one replaces. The caller has recorded that it exists. */
  async expireOlder(): Promise<void> {
    const { rule, catalog, scheduled } = this.#due;
    const { store, clock } = this.#modules;
    const service = store.view.service.get(scheduled.replica.serviceId);
    // The sets of a removed service stay.
    if (!service) return;
    const names = ownNamesOf(store.view, service);
    const older = catalog.backups.filter(({ id }) =>
      names.includes(parseBackupId(id)?.service ?? ""),
    );
    const retention = retentionOf(store.view, service, rule, this.#stored[0] ?? [], clock.now());
    const surplus = expired([...older, ...this.#stored.flat()], retention);
    for (const file of surplus) await this.#remove(file, "an old backup");
  }

  #describe(volumes: readonly FoundVolume[], isEncrypted: boolean): readonly StoredBackup[] {
    const { service, own, scheduled } = this.#due;
    const { store, clock, nodes } = this.#modules;
    const madeAtMs = clock.now();
    const wasStopped = store.view.service.get(scheduled.replica.serviceId)?.spec?.stopped ?? false;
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
        sourceNodeId: nodeId,
        sourceHostname: nodes.nameOf(nodeId),
        setVolumes: own.volumes.map(({ name }) => name),
        wasStopped,
        requestedBy: this.#due.requestedBy,
      });
    });
  }

  #whyNot(): string {
    const silent = this.#due.catalog.unasked.map(({ reason }) => reason);
    return this.#refusals[0] ?? silent[0] ?? "the swarm has no other node";
  }

  /** The first of `keepers` for which `work` succeeds. */
  async #firstTo(
    keepers: readonly BackupNode[],
    work: (nodeId: string) => Promise<void>,
  ): Promise<BackupNode | undefined> {
    for (const keeper of keepers)
      try {
        await work(keeper.node.id);
        return keeper;
      } catch (error) {
        // A file that is already damaged does not count as a backup.
        if (this.#client.signal.aborted || !isSwarmError(error) || error.code === "invalid")
          throw error;
        this.#refusals.push(error.message);
        if (isTrusted(keeper)) warn(this.#client, error.message);
      }
    return undefined;
  }

  /** Throws unless the node has room for the set, and can record what its retention depends on. */
  async #checkKeeper(nodeId: string, set: readonly StoredBackup[]): Promise<void> {
    const { store, nodes } = this.#modules;
    const kind = set[0]?.wasStopped
      ? "the backups of a stopped service"
      : set[0]?.requestedBy && "requested backups apart from scheduled ones";
    if (kind && !hasFeature(store.view.node.get(nodeId), "stopped-sets"))
      throw failedPrecondition(
        `swarmd on node ${nodes.nameOf(nodeId)} is older than 0.6.0, and cannot keep ${kind}`,
      );
    const sizeBytes = set.reduce((sum, file) => sum + file.sizeBytes, 0);
    const end = onFiles(nodeId, {
      step: Step.CHECK_ROOM,
      backup: make("StoredBackup", { sizeBytes }),
    });
    await nodes.call(end, this.#client.signal);
  }

  async #remove(file: StoredBackup, what: string): Promise<void> {
    await removeFile(this.#modules, file, this.#client.signal).catch((error: unknown) => {
      if (this.#client.signal.aborted || !isSwarmError(error)) throw error;
      warn(this.#client, `${what} was not removed: ${error.message}`);
    });
  }
}
