import { withTask } from "../../contract/api/extra-containers.ts";
import {
  HOST_NAMESPACES_LABEL,
  NONE_NETWORK,
  PREDEFINED_NETWORKS,
  PRIVILEGED_LABEL,
  type HostNamespace,
} from "../../contract/api/host-access.ts";
import { PORT_LABEL_PREFIX } from "../../contract/api/port-labels.ts";
import type { ServiceSpec } from "../../contract/api/service-types.ts";
import { joinedBy } from "../owners.ts";
import type { Section } from "../section.ts";
import type { ServiceContext } from "../service-context.ts";
import { isAllowed, mustBeAllowed, refuseOverruled, warnOverruled, withEntries } from "./edit.ts";

const NAMESPACE_KEYS: Readonly<Record<string, HostNamespace>> = {
  cgroup: "cgroup",
  cgroupns_mode: "cgroup",
  ipc: "ipc",
  pid: "pid",
  userns_mode: "user",
  uts: "uts",
};

/** Modes that share a namespace with other containers. Without them, a task is only more isolated. */
const SHARING = /^(?:shareable$|service:|container:)/;

export function withPrivileged(
  spec: ServiceSpec,
  service: Section,
  context: ServiceContext,
): ServiceSpec {
  const isWanted = service.flag("privileged");
  const label = spec.Labels?.[PRIVILEGED_LABEL];
  if (label !== undefined && isWanted !== undefined && label !== String(isWanted))
    (isWanted ? warnOverruled : refuseOverruled)(
      service,
      "privileged",
      `the label ${PRIVILEGED_LABEL}`,
    );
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
    // A task has its own IPC namespace. Whether it has its own cgroup namespace depends on the engine and the kernel.
    if (mode === "" || (mode === "private" && name === "ipc")) return [];
    if (SHARING.test(mode)) service.warn(key, `"${mode}" has no effect in a swarm: only host has`);
    else service.refuse(key, "remove it to get the engine's default", mode);
    return [];
  });
  return withEntries(spec, HOST_NAMESPACES_LABEL, names);
}

const isPortLabel = (label: string): boolean => label.startsWith(PORT_LABEL_PREFIX);

/** Empty if the service stays on the stack's networks. For the engine, `default` means its default bridge. */
export function networkModeOf(service: Section): string {
  const mode = service.text("network_mode") ?? "";
  return mode === "default" ? "bridge" : mode;
}

/** `network_mode`, which replaces the stack's default network with a predefined one. */
export function withNetworkMode(
  spec: ServiceSpec,
  service: Section,
  context: ServiceContext,
): ServiceSpec {
  const mode = networkModeOf(service);
  if (mode === "" || joinedBy(service) !== undefined) return spec;
  if (!PREDEFINED_NETWORKS.includes(mode)) {
    service.refuse("network_mode", `use ${PREDEFINED_NETWORKS.join(", ")} or service:NAME`, mode);
    return spec;
  }
  if (service.names("networks").length > 0) {
    if (spec.TaskTemplate.Networks?.some(({ Target }) => Target !== mode))
      (mode === "host" ? warnOverruled : refuseOverruled)(service, "network_mode", "networks");
    return spec;
  }
  if (mode === "host" && !isAllowed(service, "network_mode", context)) return spec;
  // `bridge` is also a restriction, since it keeps the service away from the stack's other services. So it must not be
  // ignored.
  if (mode === "bridge" && !mustBeAllowed(service, "network_mode", context, mode)) return spec;
  const moved = withTask(spec, { Networks: [{ Target: mode }] });
  const { Ports: ports, ...EndpointSpec } = spec.EndpointSpec ?? {};
  if (mode === "bridge" || !ports) return moved;
  if (mode === NONE_NETWORK) {
    service.warn("ports", "has no effect with network_mode: none, as in Compose", "no-effect");
    const labels = Object.entries(spec.Labels ?? {}).filter(([label]) => !isPortLabel(label));
    return { ...moved, Labels: Object.fromEntries(labels), EndpointSpec };
  }
  // A port with a `skep.publish.` label is limited to some addresses. Ignoring that would open it on all addresses.
  if (Object.keys(spec.Labels ?? {}).some(isPortLabel))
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
