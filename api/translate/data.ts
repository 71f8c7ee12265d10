import type * as Json from "../../contract/api/data-types.ts";
import { NS_PER_MS } from "../../lib/units.ts";
import {
  PruneClass,
  VolumeCopyState,
  VolumeTrouble,
  type MovesPlan,
  type DataOperation,
  type KeptImage,
  type NodeImage,
  type NodeVolume,
  type VolumeCopy,
  type WorkProgress,
  type Inventory,
} from "../../proto/generated.ts";
import { timeText } from "./common.ts";
import { Names } from "./names.ts";

const STATES: Readonly<Record<VolumeCopyState, Json.VolumeState>> = {
  [VolumeCopyState.CURRENT]: "current",
  [VolumeCopyState.SUPERSEDED]: "superseded",
  [VolumeCopyState.LEFT_BEHIND]: "left-behind",
  [VolumeCopyState.INCOMING]: "incoming",
};

const TROUBLES: Readonly<Record<VolumeTrouble, Json.VolumeTrouble | undefined>> = {
  [VolumeTrouble.NONE]: undefined,
  [VolumeTrouble.LEFT]: "left",
  [VolumeTrouble.UNCLEAR]: "unclear",
  [VolumeTrouble.DELETED]: "deleted",
  [VolumeTrouble.NODE_REMOVED]: "node-removed",
  [VolumeTrouble.DIVIDED]: "divided",
};

/** The words of `Prune` and `?prune=`. */
export const PRUNE_CLASSES = new Names<PruneClass>("prune", {
  outdated: PruneClass.OUTDATED,
  unused: PruneClass.UNUSED,
} satisfies Record<Json.PruneClass, PruneClass>);

/** Undefined for 0, which means never. */
export function timeOf(atMs: number): string | undefined {
  return atMs > 0 ? new Date(atMs).toISOString() : undefined;
}

export function keptImageJson(kept: KeptImage): Json.KeptImage {
  return {
    Image: kept.id,
    ID: kept.imageId,
    NodeIDs: kept.nodeIds,
    TaggedAt: timeOf(kept.taggedAtMs),
    Error: kept.error || undefined,
  };
}

export function nodeImageJson(image: NodeImage): Json.NodeImage {
  return {
    NodeID: image.nodeId,
    ID: image.id,
    Tags: image.tags,
    Digests: image.digests,
    Size: image.sizeBytes,
    CreatedAt: new Date(image.createdAtMs).toISOString(),
    TaggedAt: timeOf(image.taggedAtMs),
    OS: image.os,
    Architecture: image.architecture,
    Layers: image.layers,
    ConfigID: image.configId || undefined,
    EngineID: image.engineId || undefined,
  };
}

function recordJson(record: VolumeCopy): Partial<Json.NodeVolume> {
  return {
    Node: record.hostname,
    State: STATES[record.state],
    Owner: record.owner,
    DataID: record.dataId,
    RecordedAt: timeOf(record.meta?.createdAtMs ?? 0),
    LastUsedAt: timeOf(record.lastUsedAtMs),
    DeletedAt: timeOf(record.lostAtMs),
  };
}

export function nodeVolumeJson({ volume, users, record, ...found }: NodeVolume): Json.NodeVolume {
  return {
    NodeID: found.nodeId,
    Name: volume?.name ?? "",
    Runtime: (volume?.runtime ?? "") as Json.NodeVolume["Runtime"],
    Size: found.sizeBytes,
    Labels: found.labels,
    IsLocal: found.isLocal,
    IsMounted: found.isMounted,
    Users: users.map((user): Json.NodeVolume["Users"][number] => ({
      Service: user.serviceName,
      Slot: user.slot,
      TaskID: user.taskId,
      HasLeft: user.hasLeft,
    })),
    Mount: found.taskId === "" ? undefined : { TaskID: found.taskId, Target: found.target },
    IsEmpty: found.isEmpty,
    ChangedAt: timeOf(found.changedAtMs),
    IsProtected: found.isProtected,
    IsBusy: found.isBusy || undefined,
    IsReachable: !found.isUnlisted,
    Trouble: TROUBLES[found.trouble],
    RejoinedAs: found.rejoinedNodeId || undefined,
    Prune: (PRUNE_CLASSES.word(found.pruneClass) || undefined) as Json.PruneClass | undefined,
    ...(record && recordJson(record)),
  };
}

/** The content of a progress frame. */
export function progressJson(progress: WorkProgress): Json.WorkProgress {
  return {
    Step: progress.step,
    Subject: progress.subject,
    Node: progress.node,
    Done: progress.doneBytes,
    Total: progress.totalBytes,
    Message: progress.message,
    Backup: progress.backup || undefined,
    Age: progress.backup ? progress.ageMs * NS_PER_MS : undefined,
  };
}

const PHASES = ["waiting", "running", "succeeded", "failed"];

export function dataOperationJson(operation: DataOperation): Json.DataOperation {
  const { step, stepSubject, stepNode, stepSinceMs, untilMs, stopped, restore } = operation;
  return {
    ID: operation.id,
    Kind: operation.kind,
    Subject: operation.subject,
    ServiceID: operation.serviceId || undefined,
    Phase: PHASES[operation.phase] ?? "",
    Attempts: operation.attempts,
    CreatedAt: timeText(operation.dueAtMs),
    Until: untilMs === 0 ? undefined : timeText(untilMs),
    Stack: restore?.stack || undefined,
    IsUndo: restore?.isUndo || undefined,
    At: operation.restore ? timeText(operation.restore.latestMs) : undefined,
    Step:
      step === ""
        ? undefined
        : { Step: step, Subject: stepSubject, Node: stepNode, Since: timeText(stepSinceMs) },
    Stopped: stopped.length === 0 ? undefined : stopped,
    Error: operation.error || undefined,
    Warning: operation.warning || undefined,
  };
}

export function movesPlanJson(plan: MovesPlan): Json.MovesPlan {
  const { moves, left, directories, separateDirectories } = plan;
  return {
    Moves: moves.map(({ replicas, volumes, leavesData }) => ({
      Replicas: replicas.map(({ serviceName, slot }) => ({ Service: serviceName, Slot: slot })),
      Volumes: volumes,
      LeavesData: leavesData,
    })),
    Left: left.map((one) => ({
      Kind: one.kind,
      Name: one.name,
      Service: one.serviceName,
      Slot: one.slot,
      Reason: one.reason,
    })),
    ...(directories.length > 0 && { Directories: directories }),
    ...(separateDirectories.length > 0 && { SeparateDirectories: separateDirectories }),
  };
}

export function skippedJson(parts: readonly Inventory[]): readonly Json.SkippedNode[] {
  return parts
    .flatMap(({ skippedNodes }) => skippedNodes)
    .map(({ nodeId, reason }) => ({ NodeID: nodeId, Reason: reason, IsOlder: false }));
}
