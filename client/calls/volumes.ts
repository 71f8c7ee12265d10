import { segment } from "../api.ts";
import { volumeCall, type Replica, type VolumeRef } from "./inventory.ts";
import { finish, operation, type DataWork } from "./operation.ts";

/** A tar archive of the volume. `command` runs in a task that uses it first; with `stop`, such tasks are stopped meanwhile. */
export function backUpVolume(
  work: DataWork,
  volume: VolumeRef,
  { stop, command }: { readonly stop?: boolean | undefined; readonly command?: string | undefined },
): AsyncIterable<Uint8Array> {
  return operation(work, {
    ...volumeCall(volume, "/backup"),
    body: { Stop: stop, Command: command },
  });
}

export interface VolumeRestore {
  readonly archive: AsyncIterable<Uint8Array>;
  /** Approximate size of the archive; 0 = unknown. */
  readonly sizeBytes: number;
  readonly stop?: boolean | undefined;
  readonly overwrite?: boolean | undefined;
}

/** Fills a volume from a tar archive. Its old data stays until all of the new is on the disk. */
export function restoreVolume(
  work: DataWork,
  volume: VolumeRef,
  { archive, sizeBytes, stop, overwrite }: VolumeRestore,
): Promise<void> {
  const body = { Stop: stop, Overwrite: overwrite, Size: sizeBytes };
  return finish(operation(work, { ...volumeCall(volume, "/restore"), body }, { bytes: archive }));
}

export interface MoveOptions {
  /** @default the suitable node with the fewest tasks */
  readonly to?: string | undefined;
  readonly overwrite?: boolean | undefined;
  /** Whether to go on although some data cannot be copied. */
  readonly leaveData?: boolean | undefined;
}

/** Moves a replica with its volumes, and the replicas that share them. */
export function moveReplica(
  work: DataWork,
  { service, slot }: Replica,
  { to, overwrite, leaveData }: MoveOptions,
): Promise<void> {
  const path = `/skep/v1/services/${segment(service)}/move`;
  const body = { Slot: slot, Node: to, Overwrite: overwrite, LeaveData: leaveData };
  return finish(operation(work, { path, body }));
}
