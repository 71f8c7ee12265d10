/** The forms of settings that open a node to a container, for those who write them and those who check them. */
import type { ServiceSpec } from "./service-types.ts";

export const PRIVILEGED_LABEL = "skep.privileged";
export const DEVICES_LABEL = "skep.devices";
export const DEVICE_RULES_LABEL = "skep.device-cgroup-rules";
export const HOST_NAMESPACES_LABEL = "skep.host-namespaces";

/** The namespaces that a container can share with its node. That of the network is the network `host`. */
export const HOST_NAMESPACES = ["cgroup", "ipc", "pid", "user", "uts"] as const;

export type HostNamespace = (typeof HOST_NAMESPACES)[number];

/** Why `rule` is none for the device controller of control groups; undefined if it is one. */
export function wrongDeviceRule(rule: string): string | undefined {
  if (/^[acb] (?:\d+|\*):(?:\d+|\*) [rwm]{1,3}$/.test(rule)) return undefined;
  return `invalid device cgroup rule "${rule}": use a form like "c 189:* rwm"`;
}

/** The entries of a label whose value is separated by commas. */
export function entriesOf(value = ""): readonly string[] {
  return value.split(",").flatMap((word) => word.trim() || []);
}

/** The networks through which a task uses its node's own. They are named after their drivers. */
export const NODE_NETWORKS: readonly string[] = ["host", "bridge"];

/** The network of a container that has only its loopback interface. */
export const NONE_NETWORK = "none";

/** The networks that every engine has, and that a service can name. */
export const PREDEFINED_NETWORKS: readonly string[] = [...NODE_NETWORKS, NONE_NETWORK];

/** The kind of generic resource under which GPUs are reserved, unless nodes offer them under another. */
export const GPU_KIND = "gpu";

/** Whether generic resources of this kind are GPUs. */
export function isGpuKind(kind: string): boolean {
  return /^(?:nvidia[-_]|nvidia\.com\/)?gpu$/i.test(kind);
}

/** The number of GPUs that each task of a service reserves. */
export function reservedGpus({ TaskTemplate }: ServiceSpec): number {
  return (TaskTemplate.Resources?.Reservations?.GenericResources ?? []).reduce(
    (sum, { DiscreteResourceSpec: one }) =>
      sum + (isGpuKind(one?.Kind ?? "") ? (one?.Value ?? 0) : 0),
    0,
  );
}

/** The capabilities that Docker gives a container's root user. */
export const DEFAULT_CAPABILITIES: readonly string[] = (
  "audit_write chown dac_override fowner fsetid kill mknod net_bind_service net_raw setfcap " +
  "setgid setpcap setuid sys_chroot"
).split(" ");

/** Whether a container has the capability unless it is dropped. The prefix `CAP_` is optional. */
export function isDefaultCapability(name: string): boolean {
  return DEFAULT_CAPABILITIES.includes(name.toLowerCase().replace(/^cap_/, ""));
}

const NAMESPACED_SYSCTL =
  /^(kernel\.(msgmax|msgmnb|msgmni|sem|shmall|shmmax|shmmni|shm_rmid_forced|domainname)|(fs\.mqueue|net)(\.[\w-]+)+)$/;

/** Whether the sysctl belongs to an IPC, UTS or network namespace, rather than to the whole machine. */
export function isNamespacedSysctl(name: string): boolean {
  return NAMESPACED_SYSCTL.test(name);
}
