/** The local volumes of a service's replicas, as a schedule saves them and a restore replaces them. */
import { nameOf } from "../../../model/owner.ts";
import { isWanted } from "../../../model/task-state.ts";
import { activeClaims, copyId, namesCopy } from "../../../model/data/volume-copies.ts";
import { replicaOf, volumeSources, volumesOf } from "../../../model/data/volume-mounts.ts";
import type { Service, VolumeName } from "../../../proto/generated.ts";
import type { StoreView } from "../../store/tables.ts";
import { volumeLookupOf } from "../../store/volume-lookup.ts";
import { placeOf, type PlacedVolume } from "../records/copy-draft.ts";

export interface ReplicaVolumes {
  readonly slot: number;
  /** The slot as it is written in the IDs of backups: for a global service, the id of the node. */
  readonly place: string;
  readonly nodeId: string;
  readonly volumes: readonly VolumeName[];
}

/** A copy of a volume, and a replica that uses it. */
interface Use extends PlacedVolume {
  readonly slot: number;
}

function mountedBy(view: StoreView, { id }: Service): readonly Use[] {
  return [...view.task.by("service", id)].flatMap((task) => {
    const node = isWanted(task) ? view.node.get(task.nodeId) : undefined;
    const volumes = node ? volumesOf(task, node) : [];
    return volumes.map((volume) => ({ nodeId: task.nodeId, volume, slot: task.slot }));
  });
}

/** The copies that the service's replicas currently use, including stopped replicas. */
function claimedBy(view: StoreView, service: Service): readonly Use[] {
  const lookup = volumeLookupOf(view);
  return [...view.volumeCopy.by("service", nameOf(service))].flatMap((copy) =>
    activeClaims(copy)
      .filter(({ service: name, slot }) => {
        // The data of a global service is discarded with its node.
        if (name !== nameOf(service) || (slot === 0 && !view.node.get(copy.nodeId))) return false;
        const task = replicaOf(service, slot);
        return volumeSources(task.spec).some((source) => namesCopy(source, task, copy, lookup));
      })
      .map(({ slot }) => ({ ...placeOf(copy), slot })),
  );
}

/**
 * The volumes of each replica. A copy that several of them mount is listed once, with the lowest slot that has a task there.
 * Tasks count as well as records, because there may be no records yet.
 */
export function replicaVolumesOf(view: StoreView, service: Service): readonly ReplicaVolumes[] {
  const bySlot = (a: Use, b: Use): number => a.slot - b.slot;
  const seen = new Set<string>();
  const replicas = new Map<string, ReplicaVolumes>();
  for (const use of [
    ...mountedBy(view, service).toSorted(bySlot),
    ...claimedBy(view, service).toSorted(bySlot),
  ]) {
    const { slot, nodeId, volume } = use;
    if (seen.has(copyId(nodeId, volume))) continue;
    seen.add(copyId(nodeId, volume));
    const key = `${slot}/${nodeId}`;
    const volumes = [...(replicas.get(key)?.volumes ?? []), volume];
    replicas.set(key, { slot, place: slot === 0 ? nodeId : String(slot), nodeId, volumes });
  }
  return [...replicas.values()];
}
