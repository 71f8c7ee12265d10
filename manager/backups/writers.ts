/** Finds the replicas and tasks that use the volumes of a backup. */
import { activeClaims, copyId, volumeKey } from "../../model/data/volume-copies.ts";
import { mayMountImageVolume } from "../../model/data/image-volumes.ts";
import type { Task } from "../../proto/generated.ts";
import { mountsOf } from "../store/volume-uses.ts";
import type { DataModules } from "../volumes/modules.ts";
import type { PlacedVolume } from "../volumes/records/copy-draft.ts";
import { tasksOn } from "./stopped-replicas.ts";
import type { StoreView } from "../store/tables.ts";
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
