/** How the swarm's schedule keeps volumes still, where no user has said how. */
import { activeClaims, copyId, volumeKey } from "../../../model/data/volume-copies.ts";
import { mayMountImageVolume } from "../../../model/data/image-volumes.ts";
import type { Task } from "../../../proto/generated.ts";
import { mountsOf } from "../../store/volume-uses.ts";
import type { DataModules } from "../modules.ts";
import type { PlacedVolume } from "../records/copy-draft.ts";
import { canBeHeld } from "../replicas.ts";
import { tasksOn } from "./stopped-replicas.ts";
import type { StoreView } from "../../store/tables.ts";
import type { ServiceSlot } from "./command.ts";

/** The replicas that have their data in the volumes, whether they run or not. */
export function replicasOn(
  view: StoreView,
  volumes: readonly PlacedVolume[],
): readonly ServiceSlot[] {
  return volumes
    .flatMap(({ nodeId, volume }) => view.volumeCopy.get(copyId(nodeId, volume)) ?? [])
    .flatMap(activeClaims)
    .flatMap(({ service, slot }) =>
      [...view.service.named(service)].map(({ id }) => ({ serviceId: id, slot })),
    );
}

/** The tasks of any service that can write to one of the volumes, and run or are about to. */
export function writersOf(modules: DataModules, volumes: readonly PlacedVolume[]): readonly Task[] {
  const writers = volumes.flatMap((placed) => {
    const node = modules.store.view.node.resolve(placed.nodeId);
    const writes = (task: Task): boolean =>
      mayMountImageVolume(task, placed.volume.name) ||
      mountsOf(task, node).some(
        ({ volume, isWritten }) => isWritten && volumeKey(volume) === volumeKey(placed.volume),
      );
    return tasksOn(modules, placed).filter(writes);
  });
  return [...new Set(writers)];
}

/**
 * Containers are paused, which loses no connection and no cache. What cannot be paused is stopped. The run of a job is never
 * stopped, so then neither applies, and the backup counts only if no file has changed.
 */
export function meansFor(
  modules: DataModules,
  volumes: readonly PlacedVolume[],
): { readonly pause: boolean; readonly stop: boolean } {
  const writers = writersOf(modules, volumes);
  const pause = volumes.every(({ volume }) => volume.runtime === "docker");
  return { pause, stop: !pause && writers.every((task) => canBeHeld(modules.store, task)) };
}
