/**
 * Reconciles a node's `VolumeCopy` records with the volumes that it has listed. A record describes a "copy" (a volume
 * on one node), and has a "claim" for each replica that uses the copy or has left it. A record is "unconfirmed" while
 * it may be older than the disk, as after a restore of the swarm's state.
 */
import { STACK_LABEL, SHARED_LABEL, TEAM_LABEL } from "../../../contract/api/labels.ts";
import { isAnonymousName, isIncomingName, isReplacedName } from "../../../contract/local-volume.ts";
import {
  awaitsComparison,
  hasFiles,
  hasLostData,
  holdsData,
  isDeleted,
  isOutdated,
  isUntouched,
  leftInDoubt,
  roleOf,
  usedBy,
  withClaims,
} from "../../../model/data/copy-state.ts";
import {
  activeClaims,
  claimOf,
  copyId,
  isActive,
  liveClaims,
  replicaKey,
  replicaOfTask,
  sameVolumesAs,
} from "../../../model/data/volume-copies.ts";
import { highestOf } from "../../../model/data/volume-generations.ts";
import { nodeScopeOf } from "../../../model/data/volume-mounts.ts";
import { hasLeftSwarm } from "../../../model/task-state.ts";
import {
  NodeState,
  VolumeCopyState as State,
  VolumeUse,
  type NodeVolume,
  type VolumeCopy,
  type VolumeName,
} from "../../../proto/generated.ts";
import { versionOf } from "../../store/table.ts";
import type { StoreView } from "../../store/tables.ts";
import { copiesOf, volumeLookupOf } from "../../store/volume-lookup.ts";
import type { CopyDraft, Moment } from "./copy-draft.ts";
import { TEAM_ID_LABEL } from "../../../model/data/volume-access.ts";
import { IMAGE_PATH_LABEL, isImageVolume } from "../../../contract/image-volume.ts";
import { isFileVolume } from "../../../contract/file-volume.ts";

export const RECORD_CHANGES_MAX = 250;

export interface NodeReport {
  readonly nodeId: string;
  readonly runtimes: readonly string[];
  /** The only name that the node was asked for; empty = all. */
  readonly name: string;
  readonly volumes: readonly NodeVolume[];
  /** The version of the store before the node was asked. Records that have changed since may be newer than the report. */
  readonly version: number;
  /** Whether an operation is working on the copy with that id, so that it may be missing for a moment. */
  readonly isBusy: (id: string) => boolean;
}

function stateByName({ name }: VolumeName): State {
  if (isIncomingName(name)) return State.INCOMING;
  return isReplacedName(name) ? State.SUPERSEDED : State.CURRENT;
}

function found(copy: VolumeCopy, listed: NodeVolume, { newId }: Moment): VolumeCopy {
  const { isEmpty, isRemote, instanceId, labels } = listed;
  // A deleted volume that has files again gets a new data ID, so that its backups do not displace those of the deleted
  // data.
  const dataId = isDeleted(copy) && !isEmpty ? newId() : copy.dataId;
  const owner = copy.owner || (labels[STACK_LABEL] ?? "");
  const imagePath = (isImageVolume(copy.name) && labels[IMAGE_PATH_LABEL]) || copy.imagePath;
  const next = {
    ...copy,
    owner,
    dataId,
    imagePath,
    isPresent: true,
    isEmpty,
    isRemote,
    instanceId,
  };
  // Drop the claims of replicas that have left a remote copy or a never-used empty one, since no data was left behind.
  const hasNothing = isRemote || (isEmpty && copy.lastUsedAtMs === 0);
  return hasNothing ? withClaims(next, activeClaims(next)) : next;
}

/** The superseded copies with earlier states of the copy's data, the latest first. */
function predecessorsOf(copy: VolumeCopy, { view }: CopyDraft): readonly VolumeCopy[] {
  return copiesOf(view, copy)
    .filter((other) => roleOf(other) === "superseded" && other.dataId === copy.dataId)
    .filter((other) => other.isPresent && view.node.get(other.nodeId))
    .toSorted((a, b) => b.generation - a.generation);
}

/** Updates the record of a volume that its node's list lacks. Returns undefined if the record can be dropped. */
function missing(copy: VolumeCopy, draft: CopyDraft, nowMs: number): VolumeCopy | undefined {
  const claims = liveClaims(copy, volumeLookupOf(draft.view));
  if (claims.length === 0 || isOutdated(copy) || copy.isRemote) return undefined;
  // Many images declare a volume that they never fill.
  if (isImageVolume(copy.name) && copy.isEmpty && !hasLostData(copy)) return undefined;
  // The volume of a mounted file that has no content is not expected to exist: a user chose to continue without the
  // changes.
  if (isFileVolume(copy.name) && !hasFiles(copy) && !hasLostData(copy)) return undefined;
  const hadData = copy.lastUsedAtMs > 0 || hasFiles(copy);
  const absent = { ...copy, isPresent: false, generation: 0 };
  // Set `hasGoneBack` if a superseded copy has earlier data: this machine may have been rolled back to a snapshot from
  // before the volume was moved to it.
  const hasGoneBack = copy.hasGoneBack || predecessorsOf(copy, draft).some(holdsData);
  if (hadData || hasLostData(copy))
    return { ...absent, hasGoneBack, lostAtMs: copy.lostAtMs || nowMs };
  // The volume has never had data. Keep the record only if a task is about to create it.
  return claims.some(isActive) ? absent : undefined;
}

/**
 * Updates the record with the generation on the disk, a counter that rises with each start. If it has fallen, the disk
 * was rolled back to a snapshot. The replicas then return to a newer superseded copy, if there is one. Otherwise they
 * stay, and the loss is reported.
 */
function withGeneration(
  copy: VolumeCopy,
  { generations, instanceId }: NodeVolume,
  draft: CopyDraft,
  nowMs: number,
): VolumeCopy {
  const generation = highestOf(generations);
  // An unconfirmed record keeps its old generation, which the comparison with the disks needs.
  if (generation >= copy.generation) return awaitsComparison(copy) ? copy : { ...copy, generation };
  // A lower generation is no rollback if the volume was recreated, and needs no action if no replica uses the copy.
  const isAnother = generation === 0 && instanceId !== copy.instanceId;
  if (isAnother || roleOf(copy) !== "in-use") return { ...copy, generation };
  let older = { ...copy, generation, instanceId, hasGoneBack: true };
  let [newer] = predecessorsOf(copy, draft);
  if (!newer || newer.generation <= generation) return { ...older, lostAtMs: nowMs };
  // Swap the two copies: an active claim makes the superseded one current again.
  for (const replica of activeClaims(copy)) {
    newer = usedBy(newer, replica);
    older = leftInDoubt(older, replica);
  }
  draft.put(newer);
  return older;
}

/** The record of the same volume under its machine's previous node, from before the machine rejoined. */
export function earlierSelf(copy: VolumeCopy, view: StoreView): VolumeCopy | undefined {
  if (!view.node.get(copy.nodeId)) return undefined;
  return sameVolumesAs(copy, volumeLookupOf(view)).find(
    ({ nodeId }) => view.node.get(nodeId)?.status?.state !== NodeState.READY,
  );
}

/** Whether the node of `earlier` was removed, or had left the swarm before that of `copy` joined. */
function isSucceededBy(earlier: VolumeCopy, copy: VolumeCopy, { node }: StoreView): boolean {
  const old = node.get(earlier.nodeId);
  const joinedAtMs = node.get(copy.nodeId)?.meta?.createdAtMs ?? 0;
  return !old || (hasLeftSwarm(old) && (old.status?.sinceMs ?? 0) <= joinedAtMs);
}

/**
 * Merges the record from before the machine rejoined into `copy`, once the old node is known to be gone. An old node
 * that is merely unreachable may still write, and the new machine may be its clone with older data. Then `copy` only
 * inherits an outdated state.
 */
export function rejoined(copy: VolumeCopy, draft: CopyDraft): VolumeCopy {
  const earlier = earlierSelf(copy, draft.view);
  if (!earlier) return copy;
  const { state, owner, teamId, dataId, restoredVersion, generation, hasGoneBack } = earlier;
  const known = isUntouched(copy)
    ? { ...copy, state, restoredVersion, generation, hasGoneBack }
    : copy;
  if (!isSucceededBy(earlier, copy, draft.view))
    return isOutdated(earlier) ? { ...known, dataId } : copy;
  draft.remove(earlier);
  draft.rejoinedNodes.set(earlier.nodeId, copy.nodeId);
  const lastUsedAtMs = Math.max(earlier.lastUsedAtMs, copy.lastUsedAtMs);
  const claims = [...earlier.claims.filter((claim) => !claimOf(copy, claim)), ...copy.claims];
  const { formerUsers } = earlier;
  return withClaims({ ...known, owner, teamId, formerUsers, dataId, lastUsedAtMs }, claims);
}

/**
 * Marks a newly found copy as left behind if its disk shows that a replica has run on it, and that replica now uses
 * another copy. Such a copy came back with a snapshot or a rejoined machine, and must not be mistaken for one that a
 * user has prepared.
 */
export function leftByFormerUsers(
  copy: VolumeCopy,
  notes: NodeVolume["generations"],
  { view }: CopyDraft,
): VolumeCopy {
  if (!isUntouched(copy) || copy.isEmpty) return copy;
  // The copy is known under the machine's old node, which may not count as down yet.
  if (sameVolumesAs(copy, volumeLookupOf(view)).length > 0) return copy;
  // Exclude replicas with a task on this node, whose start may simply be unrecorded so far.
  const open = [...view.task.by("node", copy.nodeId)].filter(
    (task) => task.volumeUse < VolumeUse.ENDED,
  );
  const here = new Set(open.map((task) => replicaKey(replicaOfTask(task))));
  return copiesOf(view, copy)
    .flatMap(activeClaims)
    .filter((replica) => replicaKey(replica) in notes && !here.has(replicaKey(replica)))
    .reduce(leftInDoubt, copy);
}

/**
 * Compares the volume's instance ID with the record's, to detect a rejoined machine or a recreated volume. Returns the
 * updated record.
 */
function identified(
  copy: VolumeCopy,
  { instanceId }: NodeVolume,
  draft: CopyDraft,
  moment: Moment,
): VolumeCopy {
  if (instanceId === "" || instanceId === copy.instanceId) return copy;
  if (copy.instanceId === "") return rejoined({ ...copy, instanceId }, draft);
  // The instance ID differs, so the volume was deleted and created again since the last report.
  if (copy.isEmpty || isOutdated(copy)) return copy;
  return missing(copy, draft, moment.nowMs) ?? withClaims({ ...copy, dataId: moment.newId() }, []);
}

/**
 * Updates who may access the copy. The recorded team stays as long as it is the same volume instance; otherwise the
 * labels decide.
 */
function withAccess(copy: VolumeCopy, listed: NodeVolume, { view }: CopyDraft): VolumeCopy {
  const { labels, instanceId, isLocal, isRemote, bindsDirectory } = listed;
  const isAnother =
    instanceId && copy.instanceId ? instanceId !== copy.instanceId : isDeleted(copy);
  const [named] = view.team.named(labels[TEAM_LABEL] ?? "");
  const teamId = (isAnother ? "" : copy.teamId) || (labels[TEAM_ID_LABEL] ?? named?.id ?? "");
  return {
    ...copy,
    teamId,
    isShared: labels[SHARED_LABEL] === "true",
    isBound: bindsDirectory || (!isLocal && !isRemote),
  };
}

/** Adds the differences to the draft until it is full. Returns whether all of them were added. */
export function noteReport(report: NodeReport, draft: CopyDraft, moment: Moment): boolean {
  const { nodeId, runtimes, name, version, isBusy } = report;
  const node = draft.view.node.get(nodeId);
  if (!node) return true;
  const { hostname } = nodeScopeOf(node);
  const listed = new Set<string>();
  for (const one of report.volumes) {
    if (!one.volume || isAnonymousName(one.volume.name)) continue;
    listed.add(copyId(nodeId, one.volume));
    const known = draft.getOrMake({ nodeId, volume: one.volume }, moment.newId);
    // Invariant of both loops: a record that was written after the list was requested is never changed by that list.
    if (versionOf(known) > version) continue;
    const copy = withAccess(
      known.meta ? known : { ...known, state: stateByName(known) },
      one,
      draft,
    );
    // Generation and identity are compared with the old record, so they come before `found` overwrites it.
    const dated = withGeneration(copy, one, draft, moment.nowMs);
    const next = { ...found(identified(dated, one, draft, moment), one, moment), hostname };
    // While the volume's records are unconfirmed, a new copy may be the newest one. The comparison with the disks decides
    // that.
    const isUnknown = !known.meta && !copiesOf(draft.view, next).some(awaitsComparison);
    draft.put(isUnknown ? leftByFormerUsers(next, one.generations, draft) : next);
    if (draft.size >= RECORD_CHANGES_MAX) return false;
  }
  // Now the records of volumes that the list lacks. An absence proves nothing if the runtime did not answer, or if an
  // operation is working on the volume.
  const { volumeCopy: table } = draft.view;
  const asked = runtimes.flatMap((runtime) => table.get(copyId(nodeId, { runtime, name })) ?? []);
  for (const copy of name === "" ? table.by("node", nodeId) : asked) {
    if (listed.has(copy.id) || !runtimes.includes(copy.runtime)) continue;
    if (versionOf(copy) > version || isBusy(copy.id)) continue;
    const rest = missing(copy, draft, moment.nowMs);
    if (rest) draft.put({ ...rest, hostname });
    else draft.remove(copy);
    if (draft.size >= RECORD_CHANGES_MAX) return false;
  }
  return true;
}
