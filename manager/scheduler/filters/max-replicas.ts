import { nameOf, type Filter } from "./filter.ts";

/** Accepts nodes with fewer tasks of the service than its placement allows per node. */
export const maxReplicasFilter: Filter = {
  name: "max-replicas",
  about: "room",
  prepare(task) {
    const limit = task.spec?.placement?.maxReplicas ?? 0;
    if (limit === 0) return undefined;
    return (info) => info.presentOf(task.serviceId) < limit;
  },
  shortages(task, info) {
    const limit = task.spec?.placement?.maxReplicas ?? 0;
    const present = info.presentOf(task.serviceId);
    if (limit === 0 || present < limit) return [];
    const change = `raise the service's replicas per node over ${limit}, for node ${nameOf(info)}`;
    const needed = `fewer than ${limit} tasks of the service`;
    return [{ what: "replicas", needed, available: `${present} present`, change, cost: 1 }];
  },
  explain: () => "max replicas per node limit exceed",
};
