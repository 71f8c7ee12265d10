import { hostnameOf } from "../../../model/task-state.ts";
import type { Task } from "../../../proto/generated.ts";
import type { NodeInfo } from "../node-info.ts";
import { nameOf, nodes, type Filter } from "./filter.ts";

/** Whether the volumes of a replica are on another node, which it has to wait for. */
function isElsewhere({ volumeNodeId, serviceId }: Task, { id, facts }: NodeInfo): boolean {
  if (volumeNodeId === "" || volumeNodeId === id) return false;
  return facts.isMember(volumeNodeId) || facts.waitsForVolumes(serviceId);
}

/**
 * Accepts only the node with a replica's volumes. Once that node is removed, the service's volume policy decides
 * whether the replica waits or starts elsewhere without its data.
 */
export const stickyVolumeFilter: Filter = {
  name: "sticky-volumes",
  about: "node",
  prepare(task) {
    return task.volumeNodeId === "" ? undefined : (info) => !isElsewhere(task, info);
  },
  shortages(task, info) {
    if (!isElsewhere(task, info)) return [];
    const change = `move the replica's volumes to node ${nameOf(info)}`;
    const needed = `node ${hostnameOf(task.volumeNodeId, info.facts.node)}`;
    const available = "another node";
    return [{ what: "the replica's data", needed, available, change, cost: 2 }];
  },
  explain: (count) =>
    `data of the replica, or of a service that it runs beside, is not on ${nodes(count)}`,
};
