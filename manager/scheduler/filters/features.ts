import { nativeNetworksOf } from "../../../model/native-network.ts";
import {
  hasFeature,
  type NodeFeature,
  needsExtraContainers,
  needsProbeHeaders,
  needsProjectFiles,
  needsSidecarOptions,
} from "../../../model/node-features.ts";
import { hasNetworks } from "../../../model/overlay.ts";
import { hasRestrictedPort } from "../../../model/restricted-ports.ts";
import { isBehindProxy } from "../../../model/sites.ts";
import { isCustomTmpfs } from "../../../model/tmpfs.ts";
import { type Task, MountType } from "../../../proto/generated.ts";
import type { NodeInfo } from "../node-info.ts";
import { nameOf, nodes, type Filter } from "./filter.ts";
import { guardOf } from "../../../model/data/volume-access.ts";
import { taskMounts } from "../../../model/workload.ts";

const PURPOSES = {
  "native-networks": "non-overlay networks",
  "port-addresses": "ports on certain addresses",
  "volume-access": "volumes that were not mounted by an admin",
  confinement: "processes of operators",
  sites: "services behind the swarm's proxy",
  probes: "readiness and liveness probes",
  "probe-headers": "headers of probes",
  "extra-containers": "sidecars, init steps, hooks and secret variables",
  "sidecar-options": "sidecars that are not essential or have a stop order",
  "project-files": "writable secrets and read-only directories",
  data: "one-off tasks",
  "container-options": "host namespaces, device cgroup rules and tmpfs options",
} as const satisfies Partial<Record<NodeFeature, string>>;

function awaitsAttach({ spec }: Task): boolean {
  return spec?.runtime === "container" && spec.container.awaitsAttach;
}

function hasContainerOptions({ spec }: Task): boolean {
  if (spec?.runtime !== "container") return false;
  const { hostNamespaces, deviceCgroupRules, mounts } = spec.container;
  return hostNamespaces.length + deviceCgroupRules.length > 0 || mounts.some(isCustomTmpfs);
}

function hasProbes({ spec }: Task): boolean {
  return Boolean(spec?.readiness ?? spec?.liveness);
}

function hasGuardedVolume(task: Task): boolean {
  const mounts = taskMounts(task.spec);
  return mounts.some((mount) => mount.type === MountType.VOLUME && guardOf(task, mount));
}

function lackOf(task: Task, { node, facts }: NodeInfo): keyof typeof PURPOSES | undefined {
  if (!hasFeature(node, "port-addresses") && hasRestrictedPort(task.endpoint))
    return "port-addresses";
  if (!hasFeature(node, "volume-access") && hasGuardedVolume(task)) return "volume-access";
  if (task.confinement && !hasFeature(node, "confinement")) return "confinement";
  if (!hasFeature(node, "sites") && isBehindProxy(task.spec)) return "sites";
  if (hasProbes(task) && !hasFeature(node, "probes")) return "probes";
  if (!hasFeature(node, "probe-headers") && needsProbeHeaders(task.spec)) return "probe-headers";
  if (!hasFeature(node, "extra-containers") && needsExtraContainers(task.spec))
    return "extra-containers";
  if (!hasFeature(node, "sidecar-options") && needsSidecarOptions(task.spec))
    return "sidecar-options";
  if (!hasFeature(node, "project-files") && needsProjectFiles(task.spec)) return "project-files";
  if (awaitsAttach(task) && !hasFeature(node, "data")) return "data";
  if (!hasFeature(node, "container-options") && hasContainerOptions(task))
    return "container-options";
  if (hasFeature(node, "native-networks")) return undefined;
  const native = nativeNetworksOf(task.spec, (id) => facts.network(id));
  return native.length > 0 ? "native-networks" : undefined;
}

/** Accepts nodes whose version of swarmd would ignore none of the task's settings. */
export const featureFilter: Filter = {
  name: "version",
  about: "node",
  prepare(task) {
    const isPlain =
      !task.confinement &&
      !awaitsAttach(task) &&
      !hasProbes(task) &&
      !needsProjectFiles(task.spec) &&
      !hasContainerOptions(task) &&
      !hasGuardedVolume(task) &&
      !needsExtraContainers(task.spec);
    if (isPlain && !hasNetworks(task.spec) && !hasRestrictedPort(task.endpoint)) return undefined;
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
