import { storageOf } from "../../../model/data/task-storage.ts";
import type { Task } from "../../../proto/generated.ts";
import { isActive, type NodeInfo } from "../node-info.ts";
import { nameOf, type Filter } from "./filter.ts";

/**
 * The replicas of the task's service on the node. For a task that could go elsewhere, that includes replicas which have
 * their data there and are waiting for their next task. If this task took their place, they would have to leave that
 * data, or wait for ever.
 */
function replicasOn(task: Task, info: NodeInfo): number {
  const { serviceId, slot, spec, volumeNodeId } = task;
  const present = info.presentOf(serviceId);
  if (volumeNodeId !== "" || storageOf(spec).kind !== "node") return present;
  const awaited = info.facts.slotsAwaitedOn(serviceId, info.id);
  awaited.delete(slot);
  if (awaited.size === 0) return present;
  for (const other of info.tasks)
    if (other.serviceId === serviceId && isActive(other)) awaited.delete(other.slot);
  return present + awaited.size;
}

/** Accepts nodes with fewer tasks of the service than its placement allows per node. */
export const maxReplicasFilter: Filter = {
  name: "max-replicas",
  about: "room",
  prepare(task) {
    const limit = task.spec?.placement?.maxReplicas ?? 0;
    if (limit === 0) return undefined;
    return (info) => replicasOn(task, info) < limit;
  },
  shortages(task, info) {
    const limit = task.spec?.placement?.maxReplicas ?? 0;
    const present = replicasOn(task, info);
    if (limit === 0 || present < limit) return [];
    const change = `raise the service's replicas per node over ${limit}, for node ${nameOf(info)}`;
    const needed = `fewer than ${limit} tasks of the service`;
    return [{ what: "replicas", needed, available: `${present} present`, change, cost: 1 }];
  },
  explain: () => "max replicas per node limit exceed",
};
