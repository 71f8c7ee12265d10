/**
 * Queries on the records of local volumes (docs/decisions/0026-volume-records.md). A record describes a "copy": one
 * volume on one node. Its "claims" name the replicas that use the copy, or have left it.
 */
import {
  type Directory,
  type Node,
  type Service,
  type Task,
  type VolumeClaim,
  type VolumeCopy,
  type VolumeName,
} from "../../proto/generated.ts";
import { nodeScopeOf, replicaOf, possibleSources, volumeAt } from "./volume-mounts.ts";
import { isImageVolume, ownerInName, replicaInName } from "../../contract/image-volume.ts";
import { isLost, isSilent } from "../task-state.ts";
import { storageOf } from "./task-storage.ts";
import { imageOwnerOf, imageReplicaOf, isAtDisposablePath } from "./image-volumes.ts";

export type Replica = Pick<VolumeClaim, "service" | "slot">;

/** The tables that the rules about data read. */
export interface VolumeLookup {
  readonly copies: (volume: VolumeName) => readonly VolumeCopy[];
  readonly claimedBy: (replica: Replica) => Iterable<VolumeCopy>;
  /**
   * The copies of a replica's image volumes (those that only an image declares). `replica` is `OWNER.SLOT`, the prefix
   * of their names; `OWNER` is normally the service's name.
   */
  readonly imageCopies: (replica: string) => Iterable<VolumeCopy>;
  /** The current copies with files among the image volumes whose names begin with `owner`. */
  readonly filledImageCopies: (owner: string) => Iterable<VolumeCopy>;
  /** The services whose spec or image may mount the volume. */
  readonly mounting: (volume: VolumeName) => readonly Service[];
  /** The services that have this path as a bind source. */
  readonly binding: (path: string) => Iterable<Service>;
  /** The services that have a bind source below this path. */
  readonly bindingBelow: (path: string) => Iterable<Service>;
  /** The services of that stack which are confined to one node together. */
  readonly machineGroup: (stack: string) => Iterable<Service>;
  readonly directory: (path: string) => Directory | undefined;
  /** The paths of the recorded directories within this one that are on a node's own disk. */
  readonly directoriesIn: (path: string) => readonly string[];
  /** Whether every node has said that it lacks the path. One that is down, or has not reported on it, may have it. */
  readonly isMissingEverywhere: (path: string) => boolean;
  readonly nodesWith: (path: string) => Iterable<Node>;
  readonly service: (name: string) => Service | undefined;
  readonly node: (id: string) => Node | undefined;
}

/** The key that all copies of a volume share. */
export function volumeKey({ runtime, name }: VolumeName): string {
  return `${runtime}/${name}`;
}

export function copyId(nodeId: string, volume: VolumeName): string {
  return `${nodeId}/${volumeKey(volume)}`;
}

/** `service.slot`. */
export function replicaKey({ service, slot }: Replica): string {
  return `${service}.${slot}`;
}

export function replicaOfTask({ serviceAnnotations, slot }: Task): Replica {
  return { service: serviceAnnotations?.name ?? "", slot };
}

/** Whether both name the same slot of the same service. */
export function isSameReplica(a: Replica, b: Replica): boolean {
  return a.slot === b.slot && a.service === b.service;
}

export function claimOf({ claims }: VolumeCopy, replica: Replica): VolumeClaim | undefined {
  return claims.find((claim) => isSameReplica(claim, replica));
}

export function isUsedBy(copy: VolumeCopy, replica: Replica): boolean {
  return claimOf(copy, replica)?.hasLeft === false;
}

export function isActive({ hasLeft }: VolumeClaim): boolean {
  return !hasLeft;
}

/** The replicas that use this copy, and then those that have left it. */
export function claimantsOf(copy: VolumeCopy): readonly VolumeClaim[] {
  return [...activeClaims(copy), ...leftClaims(copy)];
}

export function leftClaims({ claims }: VolumeCopy): readonly VolumeClaim[] {
  return claims.filter(({ hasLeft }) => hasLeft);
}

/** The claims of the replicas that still use this copy. */
export function activeClaims({ claims }: VolumeCopy): readonly VolumeClaim[] {
  return claims.filter(isActive);
}

/** Whether a global service uses the copy, so that each node has independent data under that name. */
export function isNodeOwn({ claims }: VolumeCopy): boolean {
  return claims.some(({ slot }) => slot === 0);
}

/** Whether `source` resolves to the copy when the task runs on the copy's node. */
export function namesCopy(
  source: string,
  task: Task,
  copy: VolumeCopy,
  { node }: Pick<VolumeLookup, "node">,
): boolean {
  const { runtime, name } = volumeAt(source, task, nodeScopeOf(node(copy.nodeId), copy));
  return runtime === copy.runtime && name === copy.name;
}

/** Whether the copy is one of the volumes of the task's spec or replica, when the task runs on the copy's node. */
export function mountsCopy(task: Task, copy: VolumeCopy, lookup: VolumeLookup): boolean {
  if (isImageVolume(copy.name) && replicaInName(copy.name) === imageReplicaOf(task)) return true;
  return possibleSources(task).some((source) => namesCopy(source, task, copy, lookup));
}

/** Whether the task mounts the copy only where files are temporary or logs. */
export function isDisposableFor(
  task: Task,
  copy: VolumeCopy,
  lookup: Pick<VolumeLookup, "node">,
): boolean {
  return storageOf(task.spec).disposable.some((source) => namesCopy(source, task, copy, lookup));
}

/** Whether every replica that has claimed the copy can start without it, so that its loss is no cause for an alarm. */
export function isDisposableCopy(copy: VolumeCopy, lookup: VolumeLookup): boolean {
  const claims = liveClaims(copy, lookup);
  return (
    claims.length > 0 &&
    claims.every(({ service: name, slot }) => {
      const service = lookup.service(name);
      return (
        service &&
        (isAtDisposablePath(copy, service) ||
          isDisposableFor(replicaOf(service, slot), copy, lookup))
      );
    })
  );
}

/** The claims of services that exist and mount the volume, now or after a rollback. */
export function liveClaims(copy: VolumeCopy, lookup: VolumeLookup): readonly VolumeClaim[] {
  return copy.claims.filter(({ service: name, slot }) => {
    const service = lookup.service(name);
    if (!service) return false;
    if (isImageVolume(copy.name) && imageOwnerOf(service) === ownerInName(copy.name)) return true;
    return [service.spec, service.previousSpec].some((spec) =>
      mountsCopy(replicaOf(service, slot, spec), copy, lookup),
    );
  });
}

/** The other records of the very same volume, as after its machine has left the swarm and joined again. */
export function sameVolumesAs(copy: VolumeCopy, lookup: VolumeLookup): readonly VolumeCopy[] {
  const { instanceId, nodeId } = copy;
  if (instanceId === "") return [];
  return lookup
    .copies(copy)
    .filter((one) => one.instanceId === instanceId && one.nodeId !== nodeId);
}

/**
 * The record of the same volume under its machine's new node, if the machine has rejoined. The old node may be merely
 * unreachable: after a restore of the swarm, it takes minutes to count as lost.
 */
export function laterSelf(copy: VolumeCopy, lookup: VolumeLookup): VolumeCopy | undefined {
  const own = lookup.node(copy.nodeId);
  if (!isSilent(own)) return undefined;
  const isAway = isLost(own) ? isLost : isSilent;
  return sameVolumesAs(copy, lookup).find(({ nodeId }) => !isAway(lookup.node(nodeId)));
}

export function lastUsed(copies: readonly VolumeCopy[]): VolumeCopy | undefined {
  return copies.toSorted((a, b) => b.lastUsedAtMs - a.lastUsedAtMs || (a.id < b.id ? -1 : 1))[0];
}
