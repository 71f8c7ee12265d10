/** The records of local volumes, one for each copy (docs/decisions/0026-volume-records.md). */
import { groupBy } from "../../lib/group-by.ts";
import {
  VolumeCopyState as State,
  type Directory,
  type Node,
  type Service,
  type Task,
  type VolumeClaim,
  type VolumeCopy,
  type VolumeName,
} from "../../proto/generated.ts";
import { nodeScopeOf, replicaOf, volumeAt, volumeSources } from "./volume-mounts.ts";
import { isImageVolume, ownerInName } from "../../contract/image-volume.ts";
import { imageOwnerOf } from "./image-volumes.ts";

export type Replica = Pick<VolumeClaim, "service" | "slot">;

export interface VolumeLookup {
  readonly copies: (key: string) => Iterable<VolumeCopy>;
  readonly claimedBy: (replica: Replica) => Iterable<VolumeCopy>;
  /** The copies of the image volumes of `OWNER.SLOT`. */
  readonly imageCopies: (replica: string) => Iterable<VolumeCopy>;
  /** The services whose spec or image may mount the volume. */
  readonly mounting: (volume: VolumeName) => readonly Service[];
  /** The services that nodes report on this path for. */
  readonly binding: (path: string) => Iterable<Service>;
  /** The same for the paths below this one. */
  readonly bindingBelow: (path: string) => Iterable<Service>;
  /** The services of that stack which keep to one machine. */
  readonly machineGroup: (stack: string) => Iterable<Service>;
  readonly directory: (path: string) => Directory | undefined;
  /** Whether every node has said that it lacks the path. One that is down, or too old to say, may have it. */
  readonly isMissingEverywhere: (path: string) => boolean;
  readonly nodesWith: (path: string) => Iterable<Node>;
  readonly service: (name: string) => Service | undefined;
  readonly node: (id: string) => Node | undefined;
}

/** What all copies of a volume have in common. */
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

/** The claims of the replicas that still use this copy. */
export function activeClaims({ claims }: VolumeCopy): readonly VolumeClaim[] {
  return claims.filter(({ hasLeft }) => !hasLeft);
}

/** Whether no task may start on the copy, because its data is outdated or incomplete. */
export function isOutdated({ state }: VolumeCopy): boolean {
  return state === State.SUPERSEDED || state === State.INCOMING;
}

/** Whether the copy was deleted, and has not been filled again. */
export function isDeleted({ lostAtMs, isPresent, isEmpty }: VolumeCopy): boolean {
  return lostAtMs > 0 && (!isPresent || isEmpty);
}

/** Whether the copy may have files on its node's disk. A replica may have written some since the node's report. */
export function holdsData(copy: VolumeCopy): boolean {
  if (copy.isRemote || isDeleted(copy)) return false;
  return copy.claims.length > 0 || !copy.isEmpty;
}

/** Whether the record is from a state that may have gone back in time, and has not been compared with its node's disk. */
export function isRestored({ restoredVersion }: VolumeCopy): boolean {
  return restoredVersion > 0;
}

/** Among the copies of one volume, those whose disks may overrule a restored record. That includes copies made after the backup. */
export function unconfirmedAmong(copies: readonly VolumeCopy[]): readonly VolumeCopy[] {
  const isNew = ({ claims, state, isConfirmed }: VolumeCopy): boolean =>
    claims.length === 0 && state === State.CURRENT && !isConfirmed;
  return copies.some(isRestored) ? copies.filter((copy) => isRestored(copy) || isNew(copy)) : [];
}

/** The records to mark as restored. An earlier comparison may still be open for the others, and reaches further back. */
export function confirmedAmong(copies: Iterable<VolumeCopy>): readonly VolumeCopy[] {
  const byVolume = groupBy(copies, volumeKey);
  return [...byVolume.values()].flatMap((all) => {
    const open = new Set(unconfirmedAmong(all));
    return all.filter((copy) => !open.has(copy));
  });
}

/** Whether a global service uses the copy, so that each node has independent data under that name. */
export function isNodeOwn({ claims }: VolumeCopy): boolean {
  return claims.some(({ slot }) => slot === 0);
}

/**
 * The copy with these claims, and the state that follows from them. Invariants of the states:
 * - A copy with an active claim is CURRENT. So is one that no replica has claimed, unless it is outdated.
 * - LEFT_BEHIND: its replicas have all gone on elsewhere. It may have the only version of some writes.
 * - SUPERSEDED (another copy has taken its place) and INCOMING (a move is filling it) are outdated: no task starts on
 *   them. Only an active claim ends that here, so an operation that fills or chooses a copy sets CURRENT itself.
 *
 * The flags are independent of the state:
 * - `isPresent`, `isEmpty`: the node's last list, or what has just been done to the volume. A task may have written since.
 * - `lostAtMs`: a report showed that data is gone. It stays when the volume appears again, since that does not bring the
 *   data back. A fill, a move or a choice clears it.
 * - `isLocked`: no task is placed on the copy. It is set under a lease, and cleared once no operation has that lease.
 * - `restoredVersion`: the record may be older than the disk. A comparison with the disk, a fill or a choice clears it.
 * - `hasGoneBack`: the disk or the record is back at an earlier time, so another copy may be newer than it seems.
 */
export function withClaims(copy: VolumeCopy, claims: readonly VolumeClaim[]): VolumeCopy {
  const isUsed = claims.some(({ hasLeft }) => !hasLeft);
  const unused = claims.length > 0 ? State.LEFT_BEHIND : State.CURRENT;
  return {
    ...copy,
    claims,
    state: isUsed ? State.CURRENT : isOutdated(copy) ? copy.state : unused,
  };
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

/** The claims of services that exist and mount the volume, now or after a rollback. */
export function liveClaims(copy: VolumeCopy, lookup: VolumeLookup): readonly VolumeClaim[] {
  return copy.claims.filter(({ service: name, slot }) => {
    const service = lookup.service(name);
    if (!service) return false;
    if (isImageVolume(copy.name) && imageOwnerOf(service) === ownerInName(copy.name)) return true;
    return [service.spec, service.previousSpec].some((spec) => {
      const task = replicaOf(service, slot, spec);
      return volumeSources(task.spec).some((source) => namesCopy(source, task, copy, lookup));
    });
  });
}
