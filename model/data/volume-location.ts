/** Where the data of a replica is, according to the records of its volumes. */
import type { Node, Service, Task, VolumeCopy } from "../../proto/generated.ts";
import { hasEngineFailed } from "../conditions.ts";
import { nodeFits } from "../constraint.ts";
import { hasFeature } from "../node-features.ts";
import { replicasOf } from "../scale.ts";
import { sharedDataOf } from "./shared-data.ts";
import { isLost } from "../task-state.ts";
import { isSharedCopy } from "./task-storage.ts";
import {
  activeClaims,
  claimOf,
  holdsData,
  isNodeOwn,
  isOutdated,
  isRestored,
  liveClaims,
  namesCopy,
  replicaOfTask,
  unconfirmedAmong,
  volumeKey,
  type Replica,
  type VolumeLookup,
} from "./volume-copies.ts";
import {
  isPerNode,
  isPerSlot,
  nodeScopeOf,
  replicaOf,
  volumeAt,
  volumeSources,
} from "./volume-mounts.ts";

export interface Location {
  /** The copy that the replica used last. */
  readonly own: VolumeCopy | undefined;
  /** A copy that the replica has left behind. */
  readonly left: VolumeCopy | undefined;
  /** The copy to start on if the replica has none, or cannot reach its own. Several copies mean an ambiguous choice. */
  readonly found: readonly VolumeCopy[];
  /** Whether a node that is up is about to confirm or correct this. @default false */
  readonly isUnconfirmed?: boolean;
}

/** Whether the leader will get a list of the node's volumes soon, if it asks. */
export function canListVolumes(node: Node | undefined): boolean {
  return !isLost(node) && !hasEngineFailed(node) && hasFeature(node, "volume-reports");
}

export function slotCount(service: Service): number {
  const { spec } = service;
  return spec?.mode === "replicatedJob" ? spec.replicatedJob.totalCompletions : replicasOf(service);
}

/** The `copies` that pass the test, or all of them if none does. */
function preferring(
  copies: readonly VolumeCopy[],
  test: (copy: VolumeCopy) => boolean,
): readonly VolumeCopy[] {
  return copies.some(test) ? copies.filter(test) : copies;
}

export function lastUsed(copies: readonly VolumeCopy[]): VolumeCopy | undefined {
  return copies.toSorted((a, b) => b.lastUsedAtMs - a.lastUsedAtMs || (a.id < b.id ? -1 : 1))[0];
}

/** The copy that a replica needs: its own, or the only one that it could start on. */
export function neededAt({ own, found }: Location): VolumeCopy | undefined {
  return own ?? (found.length === 1 ? found[0] : undefined);
}

/** Finds the data of the replicas of one service, in one state of the store. */
export class Locator {
  readonly #service: Service;
  readonly #lookup: VolumeLookup;
  /** By source: the copies available to the replicas that share that name, one for each. */
  readonly #free = new Map<string, readonly VolumeCopy[]>();
  /** By {@link volumeKey}, since many replicas may share a name. */
  readonly #unconfirmed = new Map<string, boolean>();

  /** By source: the copy that new replicas join. */
  readonly #joined = new Map<string, VolumeCopy | undefined>();

  #sharedData: readonly string[] | undefined;

  constructor(service: Service, lookup: VolumeLookup) {
    this.#service = service;
    this.#lookup = lookup;
  }

  /** One location for each local volume of the slot. */
  locate(slot: number): readonly Location[] {
    const task = replicaOf(this.#service, slot);
    return volumeSources(task.spec).map((source) => this.#locate(source, task));
  }

  #claimed(source: string, task: Task): readonly VolumeCopy[] {
    return [...this.#lookup.claimedBy(replicaOfTask(task))].filter(
      (copy) =>
        !isSharedCopy(copy, task.spec) &&
        !isOutdated(copy) &&
        namesCopy(source, task, copy, this.#lookup),
    );
  }

  #locate(source: string, task: Task): Location {
    const replica = replicaOfTask(task);
    const claimed = this.#claimed(source, task);
    const own = claimed.find((copy) => claimOf(copy, replica)?.hasLeft === false);
    const left = lastUsed(claimed.filter((copy) => copy !== own && holdsData(copy)));
    const isCommon = (this.#sharedData ??= sharedDataOf(this.#service, this.#lookup)).includes(
      source,
    );
    // Other replicas that share one name have independent data under it. One that has a copy, or has left one, must
    // not be offered another.
    const isShared = !isCommon && !isPerSlot(source) && slotCount(this.#service) > 1;
    const joined = isCommon && !own ? this.#ofFirstReplica(source, task) : undefined;
    let found: readonly VolumeCopy[] = [];
    if (isShared) found = own || left ? [] : this.#oneOfFree(source, task);
    else if (own) found = this.#inPlaceOf(own, this.#filled(source, task));
    else if (joined) found = [joined];
    else found = this.#forNewReplica(this.#filled(source, task), replica);
    // A copy that the replica has left has missed the writes since, so it is the last resort.
    const location = { own, left, found: found.length === 0 && left ? [left] : found };
    return this.#isUnconfirmed(source, task, own) ? { ...location, isUnconfirmed: true } : location;
  }

  /** A node that is down confirms nothing, and is waited for or left like any other. */
  #isUnconfirmed(source: string, task: Task, own: VolumeCopy | undefined): boolean {
    const { node, copies } = this.#lookup;
    if (own && isRestored(own)) {
      const host = node(own.nodeId);
      if (own.hasGoneBack ? !isLost(host) : canListVolumes(host)) return true;
    }
    const key = volumeKey(volumeAt(source, task, nodeScopeOf(undefined)));
    const isAwaited =
      this.#unconfirmed.get(key) ??
      unconfirmedAmong([...copies(key)]).some(({ nodeId }) => canListVolumes(node(nodeId)));
    this.#unconfirmed.set(key, isAwaited);
    // A copy that was confirmed, chosen or filled since the restore is not given up for one that is found later.
    return isAwaited && (!own || isRestored(own));
  }

  /** The copy of the service's lowest slot that has one. It may be deleted: a new replica then waits as that one does. */
  #ofFirstReplica(name: string, task: Task): VolumeCopy | undefined {
    if (this.#joined.has(name)) return this.#joined.get(name);
    const { service } = replicaOfTask(task);
    const key = volumeKey(volumeAt(name, task, nodeScopeOf(undefined)));
    const first = [...this.#lookup.copies(key)]
      .filter((copy) => !isOutdated(copy))
      .flatMap((copy) => activeClaims(copy).map((claim) => ({ copy, claim })))
      .filter(({ claim }) => claim.service === service && claim.slot > 0)
      .toSorted((a, b) => a.claim.slot - b.claim.slot)[0]?.copy;
    this.#joined.set(name, first);
    return first;
  }

  /** The current copies of the volume that have data. */
  #filled(source: string, task: Task): readonly VolumeCopy[] {
    if (isPerNode(source)) return [];
    const key = volumeKey(volumeAt(source, task, nodeScopeOf(undefined)));
    const usable = [...this.#lookup.copies(key)].filter(
      (copy) =>
        !isOutdated(copy) && holdsData(copy) && !isNodeOwn(copy) && !isSharedCopy(copy, task.spec),
    );
    return preferring(usable, (copy) => copy.claims.length === 0 || activeClaims(copy).length > 0);
  }

  #fits({ nodeId }: VolumeCopy): boolean {
    const node = this.#lookup.node(nodeId);
    return (
      node !== undefined && nodeFits(node, this.#service.spec?.task?.placement?.constraints ?? [])
    );
  }

  /** A replacement for `own`: a copy that a user has put there, or that the services sharing `own` have moved to. */
  #inPlaceOf(own: VolumeCopy, filled: readonly VolumeCopy[]): readonly VolumeCopy[] {
    const isRelated = (copy: VolumeCopy): boolean =>
      copy.claims.length === 0 || activeClaims(copy).some((claim) => claimOf(own, claim));
    return filled.filter((copy) => copy !== own && isRelated(copy) && this.#fits(copy));
  }

  #forNewReplica(filled: readonly VolumeCopy[], { service }: Replica): readonly VolumeCopy[] {
    // Services that constraints keep apart have independent data under one name.
    const isOthers = (copy: VolumeCopy): boolean =>
      liveClaims(copy, this.#lookup).some((claim) => claim.service !== service);
    // It is unknown whether the constraints would allow a node that was removed.
    const isApart = (copy: VolumeCopy): boolean =>
      this.#lookup.node(copy.nodeId) !== undefined && !this.#fits(copy) && isOthers(copy);
    const meant = filled.filter((copy) => !isApart(copy));
    const found = preferring(meant, (copy) => this.#fits(copy));
    // The replicas of one service also have independent data, and their copies are interchangeable.
    const isOfReplicas = (found[0]?.claims ?? []).some((first) =>
      found.every((copy) => activeClaims(copy).some((claim) => claim.service === first.service)),
    );
    const last = lastUsed(found);
    return isOfReplicas && last ? [last] : found;
  }

  /** Slots without a copy take, in order, the copies that no replica of the service uses. */
  #oneOfFree(source: string, task: Task): readonly VolumeCopy[] {
    const { service } = replicaOfTask(task);
    // A copy on a node that was removed comes last. Its slot then waits for it, or reports that it has left it.
    const isRemoved = ({ nodeId }: VolumeCopy): boolean => !this.#lookup.node(nodeId);
    const free =
      this.#free.get(source) ??
      this.#filled(source, task)
        .filter(
          (copy) =>
            (this.#fits(copy) || isRemoved(copy)) &&
            copy.claims.every((claim) => claim.service !== service),
        )
        .toSorted((a, b) => Number(isRemoved(a)) - Number(isRemoved(b)) || (a.id < b.id ? -1 : 1));
    this.#free.set(source, free);
    let rank = 0;
    for (let slot = 1; slot < task.slot && rank < free.length; slot++)
      if (this.#claimed(source, { ...task, slot }).length === 0) rank++;
    return free.slice(rank, rank + 1);
  }
}
