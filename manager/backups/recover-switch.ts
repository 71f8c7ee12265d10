/**
 * Switches replicas over to volumes that were recovered from backups after a node was lost. A "copy" is the record of a
 * volume on one node, and a replica "claims" the copies that have its data.
 */
import { failedPrecondition, SwarmError } from "../../lib/errors.ts";
import { newId } from "../../lib/ids.ts";
import { nodeScopeOf, volumeAt } from "../../model/data/volume-mounts.ts";
import { hasEnded, isLost, isWanted } from "../../model/task-state.ts";
import { isUsedBy, namesCopy, replicaOfTask, laterSelf } from "../../model/data/volume-copies.ts";
import { TaskState, type Task, type VolumeCopy } from "../../proto/generated.ts";
import { decidedBy } from "../store/asker.ts";
import type { StoreView } from "../store/tables.ts";
import type { Transaction } from "../store/transaction.ts";
import { tasksInSlot, volumeLookupOf } from "../store/volume-lookup.ts";
import { putHolds, releaseHolds } from "../volumes/holds.ts";
import { LeaseSet } from "../node-work/leases.ts";
import type { Client } from "../node-work/client.ts";
import type { DataModules } from "../volumes/modules.ts";
import { CopyDraft, type PlacedVolume, placeOf } from "../volumes/records/copy-draft.ts";
import {
  handOver,
  noteGivenUp,
  noteSwitched,
  noteRecoveryTarget,
  type Ownership,
} from "../volumes/records/operation-records.ts";
import { canBeHeld, leaseReplica, replicaName, untilMoved } from "../volumes/replicas.ts";
import { untilStored } from "../node-work/until-stored.ts";
import { isImageVolume } from "../../contract/image-volume.ts";
import {
  isGlobal,
  isIn,
  mustBeLost,
  mustNotHaveRejoined,
  sourceOf,
  type Group,
} from "./recover-plan.ts";

const OCCASION = "a recovery of volumes";

/** A lost copy, and the volume that has been filled from its backup. */
export interface Refilled {
  readonly copy: VolumeCopy;
  readonly to: PlacedVolume;
}

/** Throws if the machine of the lost copies has joined again meanwhile. Its data is newer than any backup. */
export function mustStillBeLost(view: StoreView, { copies }: Group): void {
  if (copies[0]) mustNotHaveRejoined(view, copies[0].nodeId);
  for (const copy of copies) {
    const back = view.volumeCopy.get(copy.id) ? undefined : laterSelf(copy, volumeLookupOf(view));
    if (back)
      throw failedPrecondition(
        `that machine has joined again as node ${back.hostname}, with volume ${copy.name}, so no backup is needed`,
      );
  }
}

/** Marks the replica's tasks on lost nodes as ORPHANED. Otherwise their successor would wait out the grace period. */
function orphanLost(tx: Transaction, replica: Task, nowMs: number): void {
  for (const task of tasksInSlot(tx.view, replica)) {
    if (task.nodeId === "" || hasEnded(task) || !task.status) continue;
    if (!isLost(tx.view.node.get(task.nodeId))) continue;
    const message = "orphaned: its volumes were recovered on another node";
    const status = { ...task.status, state: TaskState.ORPHANED, message, timestampMs: nowMs };
    tx.update("task", { ...task, status });
  }
}

/**
 * Removes the group's claims from the copies that its replicas created on other nodes after the loss. Returns the
 * copies that are now unused.
 */
function supersede(tx: Transaction, group: Group, { copy, to }: Refilled): readonly VolumeCopy[] {
  const lookup = volumeLookupOf(tx.view);
  const used = new Set(
    // A global service's copies on other nodes belong to the replicas there, and stay.
    (isGlobal(group) ? [] : group.tasks).flatMap((task) => {
      const replica = replicaOfTask(task);
      const source = sourceOf(tx.view, task, copy);
      return [...lookup.claimedBy(replica)].filter(
        (other) =>
          ![copy.nodeId, to.nodeId].includes(other.nodeId) &&
          isUsedBy(other, replica) &&
          (source === undefined
            ? isImageVolume(copy.name) && other.name === copy.name
            : namesCopy(source, task, other, lookup)),
      );
    }),
  );
  return noteGivenUp(tx, [...used], (replica) => isIn(group, replica));
}

/**
 * Assigns the group's replicas new, empty volumes on the target node in place of `missed`, the lost copies without a
 * backup. Otherwise the replicas would wait forever, with data on two nodes.
 */
function startWithout(
  tx: Transaction,
  { tasks }: Group,
  missed: readonly VolumeCopy[],
  target: { readonly nodeId: string; readonly newId: () => string },
): void {
  const { nodeId } = target;
  const draft = new CopyDraft(tx.view);
  const scope = nodeScopeOf(tx.view.node.get(nodeId));
  for (const copy of missed)
    for (const task of tasks) {
      const from = placeOf(copy);
      const volume = volumeAt(sourceOf(tx.view, task, copy) ?? copy.name, task, scope);
      noteSwitched(draft, { from, to: { nodeId, volume } }, replicaOfTask(task), target.newId);
    }
  draft.write(tx);
}

/** The switchover of one group. Unless {@link Switch.handOver} succeeds, disposal resumes the replicas as before. */
export class Switch implements Disposable {
  readonly #group: Group;
  readonly #targetId: string;
  readonly #modules: DataModules;
  readonly #client: Client;
  readonly #leases = new LeaseSet();
  #held: readonly Task[] = [];

  constructor(group: Group, targetId: string, modules: DataModules, client: Client) {
    this.#group = group;
    this.#targetId = targetId;
    this.#modules = modules;
    this.#client = client;
  }

  /**
   * Stops the replicas with a hold: a stored marker that keeps a replica stopped. Those that wait for the lost node get
   * one too, so that none starts empty just before the switch.
   */
  async stop(lostId: string): Promise<void> {
    const { store, nodes } = this.#modules;
    for (const replica of this.#holdable()) this.#leases.add(leaseReplica(this.#modules, replica));
    this.#held = await store.update(
      (tx) => {
        mustBeLost(tx.view, lostId);
        const held = this.#holdable().flatMap((replica) => {
          const wanted = tasksInSlot(tx.view, replica).find(isWanted);
          const nodeId = wanted && tx.view.node.get(wanted.nodeId || lostId)?.id;
          return nodeId ? [{ ...replica, nodeId }] : [];
        });
        putHolds(tx, held, "held");
        return held;
      },
      decidedBy(OCCASION, this.#client.signal),
      true,
    );
    for (const replica of this.#held.filter(({ nodeId }) => nodeId !== lostId))
      this.#client.report({
        step: "stop",
        subject: replicaName(replica),
        node: nodes.nameOf(replica.nodeId),
      });
    const haveStopped = (view: StoreView): true | undefined =>
      this.#held
        .flatMap((replica) => tasksInSlot(view, replica))
        .every(
          (task) => !isWanted(task) && (hasEnded(task) || isLost(view.node.get(task.nodeId))),
        ) || undefined;
    await untilStored(store, haveStopped, this.#client.signal);
  }

  /**
   * Marks the target volumes as superseded until {@link Switch.handOver}; no task starts on a superseded volume. If the
   * recovery is interrupted between two volumes, no replica then starts on a partly restored set. Returns whose data
   * each target had.
   */
  supersedeTargets(all: readonly Refilled[]): Promise<readonly Ownership[]> {
    return this.#modules.store.update(
      (tx) => {
        mustStillBeLost(tx.view, this.#group);
        return all.map(({ copy, to }) => noteRecoveryTarget(tx, to, copy));
      },
      decidedBy(OCCASION, this.#client.signal),
    );
  }

  /**
   * Assigns the recovered volumes to the replicas and releases their holds, in one transaction. The lost copies are
   * marked as left behind, so that their newer data is not deleted if the node returns. The copies of a global service
   * need no mark, since their node was removed.
   * @param missed the lost copies without a backup, which the user has agreed to start without
   */
  async handOver(all: readonly Refilled[], missed: readonly VolumeCopy[]): Promise<void> {
    const { store, clock, random } = this.#modules;
    const replaced = await store.update(
      (tx) => {
        for (const { copy, to } of all) {
          if (!tx.view.volumeCopy.get(copy.id))
            throw new SwarmError("aborted", `volume ${copy.name} was removed meanwhile`);
          handOver(tx, placeOf(copy), to, clock.now(), { isLeftBehind: !isGlobal(this.#group) });
        }
        if (!isGlobal(this.#group))
          startWithout(tx, this.#group, missed, {
            nodeId: this.#targetId,
            newId: () => newId(random),
          });
        // Also release replicas that `stop` did not hold: an interrupted restore on the lost node may have left them
        // stopped.
        releaseHolds(tx, isGlobal(this.#group) ? this.#held : this.#holdable(), this.#targetId);
        for (const replica of this.#held) orphanLost(tx, replica, clock.now());
        return all.flatMap((one) => supersede(tx, this.#group, one));
      },
      decidedBy(OCCASION, this.#client.signal),
    );
    for (const { name, hostname } of replaced)
      this.#client.report({ step: "replaced", subject: name, node: hostname });
  }

  /** Waits until the replicas run on the target. Throws if one does not. */
  untilRunning(): Promise<void> {
    return untilMoved(this.#modules, this.#holdable(), this.#targetId, this.#client);
  }

  [Symbol.dispose](): void {
    this.#leases[Symbol.dispose]();
  }

  /** The replicas that can be stopped and restarted. Jobs cannot; they use the recovered volume at their next run. */
  #holdable(): readonly Task[] {
    return this.#group.tasks
      .filter((task) => canBeHeld(this.#modules.store, task))
      .map((task) => (task.slot === 0 ? { ...task, nodeId: this.#targetId } : task));
  }
}
