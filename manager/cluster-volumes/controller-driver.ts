import { isSwarmError, type ErrorCode } from "../../lib/errors.ts";
import type { Volume, VolumeInfo } from "../../proto/generated.ts";

/** The contents of a volume's secrets, by the keys that its driver expects. */
export type VolumeSecrets = Readonly<Record<string, string>>;

/** A driver's answer to ControllerPublishVolume, which is passed on to the node. */
export type PublishContext = Readonly<Record<string, string>>;

/** Errors after which the driver may have completed the call, or may still be working on it. */
const OPEN_CODES: readonly ErrorCode[] = [
  "aborted",
  "cancelled",
  "deadline",
  "exhausted",
  "unavailable",
];

/**
 * Whether a failed call certainly had no effect, according to its error code or because it was never sent
 * (`details.sent` is "no").
 */
export function isUndone(error: unknown): boolean {
  if (!isSwarmError(error)) return false;
  return error.details["sent"] === "no" || !OPEN_CODES.includes(error.code);
}

/**
 * The controller part of a CSI driver, with the names of the specification (CSI 1.x, Controller Service). Each call
 * is idempotent: this manager or the next leader may repeat it when its answer was lost. Failed calls are always
 * retried.
 */
export interface ControllerDriver {
  /**
   * CreateVolume. The driver knows the volume by its id, because the name in its spec may be reused for another
   * volume.
   */
  createVolume(volume: Volume, secrets: VolumeSecrets, signal: AbortSignal): Promise<VolumeInfo>;
  /** DeleteVolume. Succeeds if the volume does not exist. */
  deleteVolume(volumeId: string, secrets: VolumeSecrets, signal: AbortSignal): Promise<void>;
  /** ControllerPublishVolume: makes the volume available to a node. `nodeId` is the driver's id of the node. */
  controllerPublishVolume(
    volume: Volume,
    nodeId: string,
    secrets: VolumeSecrets,
    signal: AbortSignal,
  ): Promise<PublishContext>;
  /** ControllerUnpublishVolume. Succeeds if the volume is not published. */
  controllerUnpublishVolume(
    volumeId: string,
    nodeId: string,
    secrets: VolumeSecrets,
    signal: AbortSignal,
  ): Promise<void>;
}

export type ControllerDrivers = ReadonlyMap<string, ControllerDriver>;
