import { MountType } from "../../../proto/generated.ts";
import type { EngineDescriptionPlugin as Plugin, Node, Task } from "../../../proto/generated.ts";
import type { NodeInfo } from "../node-info.ts";
import { nameOf, nodes, type Filter } from "./filter.ts";
import { networkIds, taskMounts } from "../../../model/workload.ts";

function has(node: Node, type: string, name: string): boolean {
  return (node.description?.engine?.plugins ?? []).some(
    (plugin) => plugin.type === type && (plugin.name === name || plugin.name === `${name}:latest`),
  );
}

function volumeDrivers({ spec }: Task): readonly string[] {
  return taskMounts(spec)
    .filter((mount) => mount.type === MountType.VOLUME)
    .map((mount) => mount.volume?.driver?.name ?? "")
    .filter((name) => name !== "" && name !== "local");
}

function reports(node: Node, type: string): boolean {
  return (node.description?.engine?.plugins ?? []).some((plugin) => plugin.type === type);
}

/** Network drivers that every engine has, or that the agents implement. */
const OWN_NETWORK_DRIVERS = new Set(["", "overlay", "bridge", "host", "null", "macvlan", "ipvlan"]);

/** The required plugins that do not depend on the node. */
function pluginsOf(task: Task): readonly Plugin[] {
  if (task.spec?.runtime !== "container") return [];
  const volumes = volumeDrivers(task).map((name) => ({ type: "Volume", name }));
  const logs = [task, ...task.spec.sidecars]
    .map(({ logDriver }) => ({ type: "Log", name: logDriver?.name ?? "" }))
    .filter(({ name }) => name !== "" && name !== "none");
  return [...volumes, ...logs];
}

function networkPlugins(ids: readonly string[], { facts }: NodeInfo): readonly Plugin[] {
  return ids
    .map((id) => facts.network(id)?.spec?.driver?.name ?? "")
    .filter((name) => !OWN_NETWORK_DRIVERS.has(name))
    .map((name) => ({ type: "Network", name }));
}

/** A node that does not report its log drivers is assumed to have all of them. */
function isThere(node: Node, { type, name }: Plugin): boolean {
  return (type === "Log" && !reports(node, type)) || has(node, type, name);
}

/** Accepts nodes with the volume, network and log drivers that the task needs. */
export const pluginFilter: Filter = {
  name: "plugins",
  about: "node",
  prepare(task) {
    const plugins = pluginsOf(task);
    const networks = networkIds(task.spec);
    if (plugins.length === 0 && networks.length === 0) return undefined;
    return (info) =>
      plugins.every((plugin) => isThere(info.node, plugin)) &&
      (networks.length === 0 ||
        networkPlugins(networks, info).every((plugin) => isThere(info.node, plugin)));
  },
  shortages(task, info) {
    const needed = [...pluginsOf(task), ...networkPlugins(networkIds(task.spec), info)];
    return needed
      .filter((plugin) => !isThere(info.node, plugin))
      .map(({ name }) => {
        const change = `install plugin ${name} on node ${nameOf(info)}`;
        return { what: "plugin", needed: name, available: "not installed", change, cost: 1 };
      });
  },
  explain: (count) => `missing plugin on ${nodes(count)}`,
};
