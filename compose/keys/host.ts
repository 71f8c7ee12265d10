import { withTask } from "../../contract/api/extra-containers.ts";
import {
  HOST_NAMESPACES_LABEL,
  NODE_NETWORKS,
  PRIVILEGED_LABEL,
  type HostNamespace,
} from "../../contract/api/host-access.ts";
import { PORT_LABEL_PREFIX } from "../../contract/api/port-labels.ts";
import type { ServiceSpec } from "../../contract/api/service-types.ts";
import { joinedBy } from "../owners.ts";
import type { Section } from "../section.ts";
import type { ServiceContext } from "../service-context.ts";
import { isAllowed, warnOverruled, withEntries } from "./edit.ts";

const NAMESPACE_KEYS: Readonly<Record<string, HostNamespace>> = {
  cgroup: "cgroup",
  cgroupns_mode: "cgroup",
  ipc: "ipc",
  pid: "pid",
  userns_mode: "user",
  uts: "uts",
};

export function withPrivileged(
  spec: ServiceSpec,
  service: Section,
  context: ServiceContext,
): ServiceSpec {
  const isWanted = service.flag("privileged");
  const label = spec.Labels?.[PRIVILEGED_LABEL];
  if (label !== undefined && isWanted !== undefined && label !== String(isWanted))
    warnOverruled(service, "privileged", `the label ${PRIVILEGED_LABEL}`);
  if (label !== undefined || !isWanted || !isAllowed(service, "privileged", context)) return spec;
  return { ...spec, Labels: { ...spec.Labels, [PRIVILEGED_LABEL]: "true" } };
}

/** `pid: host`, and the same for the other namespaces. */
export function withNamespaces(
  spec: ServiceSpec,
  service: Section,
  context: ServiceContext,
): ServiceSpec {
  const names = Object.entries(NAMESPACE_KEYS).flatMap(([key, name]) => {
    const mode = service.text(key) ?? "";
    if (mode === "host") return isAllowed(service, key, context) ? name : [];
    if (mode !== "") service.warn(key, `"${mode}" has no effect in a swarm: only host has`);
    return [];
  });
  return withEntries(spec, HOST_NAMESPACES_LABEL, names);
}

/** `network_mode`, which replaces the stack's default network with one of the node. */
export function withNetworkMode(
  spec: ServiceSpec,
  service: Section,
  context: ServiceContext,
): ServiceSpec {
  const mode = service.text("network_mode") ?? "";
  if (mode === "" || joinedBy(service) !== undefined) return spec;
  if (!NODE_NETWORKS.includes(mode)) {
    service.warn(
      "network_mode",
      `"${mode}" has no effect in a swarm: only ${NODE_NETWORKS.join(", ")} and service:NAME have`,
    );
    return spec;
  }
  if (service.value("networks")) {
    if (spec.TaskTemplate.Networks?.some(({ Target }) => Target !== mode))
      warnOverruled(service, "network_mode", "networks");
    return spec;
  }
  if (!isAllowed(service, "network_mode", context)) return spec;
  const moved = withTask(spec, { Networks: [{ Target: mode }] });
  const { Ports: ports, ...EndpointSpec } = spec.EndpointSpec ?? {};
  if (mode !== "host" || !ports) return moved;
  // Dropping such a port would open it on all addresses.
  if (Object.keys(spec.Labels ?? {}).some((label) => label.startsWith(PORT_LABEL_PREFIX)))
    service.error(
      "ports",
      "a port cannot be limited to an address with network_mode: host, where the program chooses its addresses: remove one of them",
      "conflicting-options",
    );
  else
    service.warn(
      "ports",
      "has no effect with network_mode: host, as in Compose: the task listens on its node itself",
      "no-effect",
    );
  return { ...moved, EndpointSpec };
}
