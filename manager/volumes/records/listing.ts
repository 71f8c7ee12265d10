/**
 * Joins the volumes that nodes have listed with their records in the store. A record describes a "copy": a volume on
 * one node.
 */
import { groupBy } from "../../../lib/group-by.ts";
import { addTo } from "../../../lib/multimap.ts";
import { hasLostData, isCurrent } from "../../../model/data/copy-state.ts";
import { hasEnded, isLost } from "../../../model/task-state.ts";
import {
  claimOf,
  copyId,
  isDisposableCopy,
  replicaKey,
  replicaOfTask,
  volumeKey,
  laterSelf,
} from "../../../model/data/volume-copies.ts";
import { allVolumesOf } from "../../../model/data/image-volumes.ts";
import { make } from "../../../proto/codec.ts";
import {
  VolumeTrouble,
  type NodeVolume,
  type Task,
  type VolumeCopy,
  type VolumeUser,
} from "../../../proto/generated.ts";
import type { StoreView } from "../../store/tables.ts";
import { copiesOf, volumeLookupOf } from "../../store/volume-lookup.ts";
import { isProtected, neededBy } from "./needs.ts";
import { troublesIn } from "./troubles.ts";
import { runsWithout } from "./image-volume-use.ts";

/** A volume as its record describes it. */
export function unlisted({ runtime, name, nodeId, isEmpty, isRemote }: VolumeCopy): NodeVolume {
  const known = { nodeId, isEmpty, isRemote, isLocal: !isRemote };
  return make("NodeVolume", {
    ...known,
    volume: { runtime, name },
    sizeBytes: -1,
    isUnlisted: true,
  });
}

/** Whether the volume exists or has existed, as opposed to a record of one that a task is about to create. */
export function hasExisted(copy: VolumeCopy): boolean {
  return copy.isPresent || copy.lastUsedAtMs > 0 || hasLostData(copy) || !isCurrent(copy);
}

/** All copies of each volume that needs a user's attention (`VolumeTrouble`), or that a replica needs from a lost node. */
export function troubledCopies(view: StoreView): readonly VolumeCopy[] {
  const troubleOf = troublesIn(view);
  const isStranded = (copy: VolumeCopy): boolean =>
    isLost(view.node.get(copy.nodeId)) &&
    !copy.isRemote &&
    !isDisposableCopy(copy, volumeLookupOf(view)) &&
    neededBy(view, copy).some(({ slot }) => slot > 0);
  const troubled = [...view.volumeCopy.all()].filter(
    (copy) => troubleOf(copy) !== VolumeTrouble.NONE || isStranded(copy),
  );
  return [...groupBy(troubled, volumeKey).values()].flatMap(([one]) => copiesOf(view, one));
}

/** The tasks on those nodes that have not ended, by the id of each copy that they mount. */
function tasksByCopy(
  view: StoreView,
  nodeIds: ReadonlySet<string>,
): ReadonlyMap<string, ReadonlySet<Task>> {
  const found = new Map<string, Set<Task>>();
  for (const node of [...nodeIds].flatMap((id) => view.node.get(id) ?? []))
    for (const task of view.task.by("node", node.id))
      if (!hasEnded(task))
        for (const one of allVolumesOf(task, node)) addTo(found, copyId(node.id, one), task);
  return found;
}

function usersOf(
  view: StoreView,
  record: VolumeCopy | null,
  tasks: Iterable<Task>,
): readonly VolumeUser[] {
  const users = new Map<string, VolumeUser>();
  for (const claim of record ? neededBy(view, record) : []) {
    const { service: serviceName, slot } = claim;
    const hasLeft = claim.hasLeft || (record !== null && runsWithout(view, record, claim));
    users.set(replicaKey(claim), { serviceName, slot, hasLeft, taskId: "" });
  }
  for (const task of tasks) {
    const replica = replicaOfTask(task);
    const hasLeft = (record && claimOf(record, replica)?.hasLeft) ?? false;
    const user = { serviceName: replica.service, slot: task.slot, hasLeft, taskId: task.id };
    users.set(replicaKey(replica), user);
  }
  return [...users.values()];
}

/** Adds each volume's record and the fields derived from it. */
export function described(view: StoreView, volumes: readonly NodeVolume[]): readonly NodeVolume[] {
  const tasks = tasksByCopy(view, new Set(volumes.map(({ nodeId }) => nodeId)));
  const troubleOf = troublesIn(view);
  return volumes.map((one) => {
    const id = one.volume ? copyId(one.nodeId, one.volume) : "";
    const record = view.volumeCopy.get(id) ?? null;
    const users = usersOf(view, record, tasks.get(id) ?? []);
    return {
      ...one,
      record,
      users,
      isProtected: record ? isProtected(view, record) : users.length > 0,
      trouble: record ? troubleOf(record) : VolumeTrouble.NONE,
      rejoinedNodeId: (record && laterSelf(record, volumeLookupOf(view))?.nodeId) ?? "",
    };
  });
}
