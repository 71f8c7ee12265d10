import type { CsiNodeInfo, VolumeAssignment } from "../../proto/generated.ts";

export interface NodeVolumeRequest {
  readonly volume: VolumeAssignment;
  /** Contents of the volume's secrets by the keys that the driver expects; empty in calls that take a volume down. */
  readonly secrets: Readonly<Record<string, string>>;
  /** Directory where the driver stages the volume, once for the node. */
  readonly stagingPath: string;
  /** Directory where it publishes the volume for tasks. */
  readonly targetPath: string;
}

/**
 * The node's side of a CSI driver, in the terms of the specification (CSI 1.x, Node Service). Each call is
 * idempotent: it may be repeated after its answer was lost, and after a restart. Every failure is retried. A driver
 * without STAGE_UNSTAGE_VOLUME does nothing in the two staging calls.
 */
export interface NodeDriver {
  /** NodeGetInfo: the driver's id for the node, and its topology. */
  nodeGetInfo(signal: AbortSignal): Promise<CsiNodeInfo>;
  nodeStageVolume(request: NodeVolumeRequest, signal: AbortSignal): Promise<void>;
  /** NodePublishVolume; the volume is staged. */
  nodePublishVolume(request: NodeVolumeRequest, signal: AbortSignal): Promise<void>;
  /** NodeUnpublishVolume; succeeds if the volume was not published. */
  nodeUnpublishVolume(request: NodeVolumeRequest, signal: AbortSignal): Promise<void>;
  /** NodeUnstageVolume; the volume is no longer published. Succeeds if it was not staged. */
  nodeUnstageVolume(request: NodeVolumeRequest, signal: AbortSignal): Promise<void>;
}

export type NodeDrivers = ReadonlyMap<string, NodeDriver>;
