import { volumeCall, type Replica, type VolumeRef } from "./inventory.ts";
import { finish, operation, type DataWork } from "./operation.ts";

export interface VolumeChoice {
  /** Needed only if replicas use different copies, and none of them this one. */
  readonly replica?: Replica | undefined;
  /** Whether the node need not have the volume, so that the replicas start without data. */
  readonly empty?: boolean | undefined;
}

/** Makes the copy on `volume.node` the current one, and restarts the replicas that run on others. Deletes nothing. */
export function chooseVolume(
  work: DataWork,
  volume: VolumeRef,
  { replica, empty }: VolumeChoice,
): Promise<void> {
  const body = { Service: replica?.service, Slot: replica?.slot, Empty: empty };
  return finish(operation(work, { ...volumeCall(volume, "/choose"), body }));
}
