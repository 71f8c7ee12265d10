import { make } from "../../proto/codec.ts";
import {
  VolumeAccessModeScope,
  VolumePublishStatusState as State,
  type Volume,
  type VolumeInfo,
  type VolumePublishStatus,
} from "../../proto/generated.ts";

export type DriverCall =
  | { readonly kind: "create" | "delete" }
  | { readonly kind: "publish" | "unpublish"; readonly nodeId: string };

export type Outcome =
  | { readonly kind: "created"; readonly info: VolumeInfo }
  | { readonly kind: "published"; readonly context: Readonly<Record<string, string>> }
  | { readonly kind: "done" }
  | {
      readonly kind: "failed";
      readonly message: string;
      /** Whether the call certainly had no effect. */
      readonly isUndone: boolean;
      /** Whether the driver was unreachable. */
      readonly isAway: boolean;
    };

export interface VolumeContext {
  /** Nodes with a task that uses the volume or may start to. */
  readonly users: ReadonlySet<string>;
  /** The driver's id of a node; undefined if the driver does not serve the node, or the node was removed. */
  readonly csiNodeId: (nodeId: string) => string | undefined;
  readonly isMember: (nodeId: string) => boolean;
  /** Whether a call to create or delete the volume is in progress, or must wait before it is retried. */
  readonly isHeld: boolean;
}

/** The new state of a volume, and the calls to its driver that follow from it. */
export interface VolumePlan {
  /** Null if the object is to be removed. */
  readonly volume: Volume | null;
  readonly calls: readonly DriverCall[];
}

/**
 * Plans the next steps of a volume. For each node they are: PENDING_PUBLISH → PUBLISHED → PENDING_NODE_UNPUBLISH →
 * PENDING_UNPUBLISH → gone. A volume leaves a node only after all tasks there that use it have ended and the node
 * has unpublished it; the swarm does not wait for a node that was removed. A volume that only one node may use at a
 * time moves to the next node only after that. Pure.
 */
export function planVolume(volume: Volume, context: VolumeContext): VolumePlan {
  if (!volume.volumeInfo) return planCreation(volume, context);
  const kept = volume.publishStatus.map((status) => advanced(status, context));
  const added = additions(volume, kept, context);
  const publishStatus = [...kept, ...added];
  if (volume.pendingDelete && publishStatus.length === 0)
    return { volume, calls: [{ kind: "delete" }] };
  const calls = publishStatus.flatMap(callOf);
  const isSame =
    added.length === 0 && kept.every((status, i) => status === volume.publishStatus[i]);
  return { volume: isSame ? volume : { ...volume, publishStatus }, calls };
}

/**
 * The store records that the driver may have created the volume before the driver is called. To delete such a
 * volume, the creation is completed first, because deletion needs the id that the driver returns.
 */
function planCreation(volume: Volume, { isHeld }: VolumeContext): VolumePlan {
  if (volume.pendingDelete && !volume.maybeMade) return { volume: null, calls: [] };
  if (isHeld) return { volume, calls: [] };
  const asked = volume.maybeMade ? volume : { ...volume, maybeMade: true };
  return { volume: asked, calls: [{ kind: "create" }] };
}

function advanced(status: VolumePublishStatus, context: VolumeContext): VolumePublishStatus {
  const isWanted = context.users.has(status.nodeId);
  switch (status.state) {
    case State.PENDING_PUBLISH:
      // The driver may already have published the volume.
      return isWanted ? status : { ...status, state: State.PENDING_UNPUBLISH, message: "" };
    case State.PUBLISHED:
      if (!context.isMember(status.nodeId)) return { ...status, state: State.PENDING_UNPUBLISH };
      return isWanted ? status : { ...status, state: State.PENDING_NODE_UNPUBLISH };
    case State.PENDING_NODE_UNPUBLISH:
      return context.isMember(status.nodeId)
        ? status
        : { ...status, state: State.PENDING_UNPUBLISH };
    case State.PENDING_UNPUBLISH:
      return status;
  }
}

/** New entries for the nodes that need the volume, in a deterministic order. */
function additions(
  { spec }: Volume,
  kept: readonly VolumePublishStatus[],
  { users, csiNodeId }: VolumeContext,
): readonly VolumePublishStatus[] {
  const known = new Set(kept.map(({ nodeId }) => nodeId));
  const added = [...users].toSorted().flatMap((nodeId) => {
    const name = csiNodeId(nodeId);
    if (known.has(nodeId) || name === undefined) return [];
    return [make("VolumePublishStatus", { nodeId, csiNodeId: name })];
  });
  const isSingle = spec?.accessMode?.scope !== VolumeAccessModeScope.MULTI_NODE;
  if (!isSingle) return added;
  return kept.length > 0 ? [] : added.slice(0, 1);
}

function callOf({ state, nodeId }: VolumePublishStatus): readonly DriverCall[] {
  if (state === State.PENDING_PUBLISH) return [{ kind: "publish", nodeId }];
  return state === State.PENDING_UNPUBLISH ? [{ kind: "unpublish", nodeId }] : [];
}

/**
 * The volume after a call: the same object if nothing changed, null if the driver has deleted it. The answer to a
 * call that is no longer relevant changes nothing.
 */
export function settled(volume: Volume, call: DriverCall, outcome: Outcome): Volume | null {
  if (!("nodeId" in call)) return madeOrDeleted(volume, call.kind, outcome);
  const { kind, nodeId } = call;
  const before = kind === "publish" ? State.PENDING_PUBLISH : State.PENDING_UNPUBLISH;
  const change = (status: VolumePublishStatus): readonly VolumePublishStatus[] => {
    if (status.nodeId !== nodeId || status.state !== before) return [status];
    if (outcome.kind === "failed" && status.message === outcome.message) return [status];
    if (outcome.kind === "failed") return [{ ...status, message: outcome.message }];
    if (outcome.kind !== "published") return [];
    const publishContext = outcome.context;
    return [{ ...status, state: State.PUBLISHED, publishContext, message: "" }];
  };
  const publishStatus = volume.publishStatus.flatMap(change);
  const isSame = (status: VolumePublishStatus, i: number) => status === volume.publishStatus[i];
  const isNews =
    publishStatus.length !== volume.publishStatus.length || !publishStatus.every(isSame);
  return isNews ? { ...volume, publishStatus } : volume;
}

function madeOrDeleted(volume: Volume, kind: "create" | "delete", outcome: Outcome): Volume | null {
  if (outcome.kind === "failed") {
    const { message, isUndone } = outcome;
    const maybeMade = volume.maybeMade && !(kind === "create" && isUndone);
    const isSame = message === volume.message && maybeMade === volume.maybeMade;
    return isSame ? volume : { ...volume, maybeMade, message };
  }
  if (kind === "delete") return outcome.kind === "done" && volume.pendingDelete ? null : volume;
  if (outcome.kind !== "created" || volume.volumeInfo) return volume;
  return { ...volume, volumeInfo: outcome.info, maybeMade: false, message: "" };
}
