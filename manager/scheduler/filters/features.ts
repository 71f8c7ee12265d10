import { nativeNetworksOf } from "../../../model/native-network.ts";
import { hasFeature, type NodeFeature } from "../../../model/node-features.ts";
import { hasNetworks } from "../../../model/overlay.ts";
import { hasRestrictedPort } from "../../../model/restricted-ports.ts";
import type { Task } from "../../../proto/generated.ts";
import type { NodeInfo } from "../node-info.ts";
import { nameOf, nodes, type Filter } from "./filter.ts";

/** What each feature is for, for people. */
const PURPOSES = {
  "native-networks": "non-overlay networks",
  "port-addresses": "ports on certain addresses",
  data: "one-off tasks",
} as const satisfies Partial<Record<NodeFeature, string>>;

function awaitsAttach({ spec }: Task): boolean {
  return spec?.runtime === "container" && spec.container.awaitsAttach;
}

function lackOf(task: Task, { node, facts }: NodeInfo): keyof typeof PURPOSES | undefined {
  if (!hasFeature(node, "port-addresses") && hasRestrictedPort(task.endpoint))
    return "port-addresses";
  if (awaitsAttach(task) && !hasFeature(node, "data")) return "data";
  if (hasFeature(node, "native-networks")) return undefined;
  const native = nativeNetworksOf(task.spec, (id) => facts.network(id));
  return native.length > 0 ? "native-networks" : undefined;
}

/** Accepts nodes whose version of swarmd would ignore none of the task's settings. */
export const featureFilter: Filter = {
  name: "version",
  about: "node",
  prepare(task) {
    if (!hasNetworks(task.spec) && !hasRestrictedPort(task.endpoint) && !awaitsAttach(task))
      return undefined;
    return (info) => !lackOf(task, info);
  },
  shortages(task, info) {
    const lack = lackOf(task, info);
    if (!lack) return [];
    const change = `update swarmd on node ${nameOf(info)}`;
    return [{ what: PURPOSES[lack], needed: "supported", available: "unknown", change, cost: 1 }];
  },
  explain: (count) => `swarmd too old on ${nodes(count)}`,
};
