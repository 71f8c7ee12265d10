import type { ContainerInspectInfo, DeviceRequest, HostConfig } from "dockerode";
import type { HostNamespace } from "../../../contract/api/host-access.ts";
import { isRestricted } from "../../../model/restricted-ports.ts";
import { PortProtocol, PublishMode, type TaskSpec } from "../../../proto/generated.ts";
import type {
  ContainerSpec,
  Driver,
  PortConfig,
  Privileges,
  ResourceRequirements,
  Task,
} from "../../../proto/generated.ts";
import { addressFinder, type NodeInterfaces } from "../../network/port-addresses.ts";
import { taskDevices } from "../devices.ts";

const PROTOCOLS: Readonly<Record<PortProtocol, string>> = {
  [PortProtocol.TCP]: "tcp",
  [PortProtocol.UDP]: "udp",
  [PortProtocol.SCTP]: "sctp",
};

/** `80/tcp`, as the engine names a port. */
function portKey({ targetPort, protocol }: PortConfig): string {
  return `${targetPort}/${PROTOCOLS[protocol]}`;
}

function hostPorts(task: Task): readonly PortConfig[] {
  const ports = task.endpoint?.ports ?? [];
  return ports.filter(({ publishMode }) => publishMode === PublishMode.HOST);
}

interface Binding {
  /** Absent or empty = all addresses. */
  readonly HostIp?: string;
  /** Empty = any. */
  readonly HostPort: string;
}

type Bindings = Readonly<Record<string, readonly Binding[]>>;

/**
 * The node port for a target that is published on certain addresses only: an open port would bypass the restriction.
 * `0` also means any port, and distinguishes this binding from those in host mode.
 */
const PRIVATE_NODE_PORT = { HostIp: "127.0.0.1", HostPort: "0" } as const;

function hostPortText({ publishedPort }: PortConfig): string {
  return publishedPort === 0 ? "" : String(publishedPort);
}

/**
 * The port bindings of a task: ports published in host mode as the service specifies them, and for each target of
 * `nodePorts` a port of the engine's choice.
 */
export function portBindings(
  task: Task,
  nodePorts: readonly PortConfig[],
  interfaces: () => NodeInterfaces,
): Bindings {
  const bindings: Record<string, Binding[]> = {};
  const hostsOf = addressFinder(interfaces);
  for (const port of hostPorts(task)) {
    const HostPort = hostPortText(port);
    const own = hostsOf(port)?.map((HostIp) => ({ HostIp, HostPort })) ?? [{ HostPort }];
    for (const binding of own) (bindings[portKey(port)] ??= []).push(binding);
  }
  const open = new Set(nodePorts.filter((port) => !isRestricted(port)).map(portKey));
  for (const key of new Set(nodePorts.map(portKey)))
    (bindings[key] ??= []).push(open.has(key) ? { HostPort: "" } : PRIVATE_NODE_PORT);
  return bindings;
}

/**
 * Why the container must be replaced; empty if it need not be. The engine cannot change bindings, so replacement is
 * needed when a host-mode port is bound to none of the addresses that the node now has for it.
 */
export function outdatedBinding(
  task: Task,
  container: Pick<PublishedPorts, "HostConfig">,
  interfaces: () => NodeInterfaces,
): string {
  const asked = container.HostConfig.PortBindings as Bindings | null | undefined;
  const hostsOf = addressFinder(interfaces);
  for (const port of hostPorts(task)) {
    const wanted = hostsOf(port) ?? [];
    const isBound = asked?.[portKey(port)]?.some(
      ({ HostIp = "", HostPort }) => HostPort === hostPortText(port) && wanted.includes(HostIp),
    );
    if (wanted.length > 0 && !isBound)
      return `the node's addresses have changed: only a new container can publish ${portKey(port)} on ${wanted.join(", ")}`;
  }
  return "";
}

/** The fields of an inspected container that list its ports. */
export interface PublishedPorts {
  readonly HostConfig: Pick<ContainerInspectInfo["HostConfig"], "PortBindings">;
  readonly NetworkSettings: {
    /** Null for a target that is not published. */
    readonly Ports: Readonly<Record<string, readonly BoundPort[] | null>> | null;
  };
}

type BoundPort = Partial<Binding>;

/** The ports that the engine actually bound for a container of `task`. */
export function boundPorts(task: Task, container: PublishedPorts): readonly PortConfig[] {
  const asked = container.HostConfig.PortBindings as Bindings | null | undefined;
  return Object.entries(container.NetworkSettings.Ports ?? {}).flatMap(([key, bound]) => {
    const own = hostPorts(task).filter((port) => portKey(port) === key);
    const hosts = bound ?? [];
    const places = nodePortPlaces(own, asked?.[key] ?? [], hosts);
    const nodePort = places && chosenPort(own, places);
    const published = new Set(hosts.map(({ HostPort }) => Number(HostPort)));
    return [...published]
      .filter((port) => port === nodePort || own.length > 0 || !places)
      .map((port) => ({
        ...portOf(key, port, port === nodePort ? PublishMode.INGRESS : PublishMode.HOST),
        hostAddresses: namedAddresses(asked?.[key] ?? [], hosts, port),
      }));
  });
}

/**
 * The `hosts` bindings of the port to which nodes forward, that is, the one not published in host mode. Undefined if
 * the container has none.
 */
function nodePortPlaces(
  own: readonly PortConfig[],
  asked: readonly Binding[],
  hosts: readonly BoundPort[],
): readonly BoundPort[] | undefined {
  if (asked.some(({ HostPort }) => HostPort === PRIVATE_NODE_PORT.HostPort))
    return hosts.filter(({ HostIp }) => HostIp === PRIVATE_NODE_PORT.HostIp);
  const open = asked.filter(({ HostIp }) => !HostIp);
  if (open.length <= own.filter((port) => !isRestricted(port)).length) return undefined;
  return hosts.filter(({ HostIp }) => !isAsked(asked, HostIp));
}

/** The addresses at which `port` is bound, if specific ones were requested; otherwise none. */
function namedAddresses(
  asked: readonly Binding[],
  hosts: readonly BoundPort[],
  port: number,
): readonly string[] {
  // Sorted in the order of the request: older engines report them in any order.
  const bound = hosts.filter(({ HostPort }) => Number(HostPort) === port);
  const named = asked.flatMap(({ HostIp = "" }) => (isAsked(bound, HostIp) ? HostIp : []));
  return [...new Set(named)];
}

function isAsked(asked: readonly BoundPort[], address = ""): boolean {
  return address !== "" && asked.some(({ HostIp }) => HostIp === address);
}

/** The port that the engine has chosen; for IPv6 it may be another one. */
function chosenPort(own: readonly PortConfig[], hosts: readonly BoundPort[]): number | undefined {
  const named = new Set(own.map(({ publishedPort }) => publishedPort));
  const chosen = hosts.filter(({ HostPort }) => !named.has(Number(HostPort)));
  const last = chosen.findLast(({ HostIp = "" }) => !HostIp.includes(":")) ?? chosen.at(-1);
  return last && Number(last.HostPort);
}

function portOf(key: string, publishedPort: number, publishMode: PublishMode): PortConfig {
  const [target, name] = key.split("/");
  const known = Object.entries(PROTOCOLS).find(([, protocol]) => protocol === name);
  return {
    name: "",
    protocol: Number(known?.[0] ?? PortProtocol.TCP) as PortProtocol,
    targetPort: Number(target),
    publishedPort,
    publishMode,
    hostAddresses: [],
  };
}

function securityOptions(privileges: Privileges | null): string[] {
  if (!privileges) return [];
  const { credentialSpec, selinuxContext, seccomp, apparmor, noNewPrivileges } = privileges;
  const options: string[] = [];
  if (credentialSpec?.source === "file")
    options.push(`credentialspec=file://${credentialSpec.file}`);
  if (credentialSpec?.source === "registry")
    options.push(`credentialspec=registry://${credentialSpec.registry}`);
  if (credentialSpec?.source === "config")
    options.push(`credentialspec=config://${credentialSpec.config}`);
  if (selinuxContext?.disable) options.push("label=disable");
  for (const field of ["user", "role", "level", "type"] as const)
    if (selinuxContext?.[field]) options.push(`label=${field}:${selinuxContext[field]}`);
  if (seccomp?.mode === "unconfined") options.push("seccomp=unconfined");
  if (seccomp?.mode === "custom")
    options.push(`seccomp=${Buffer.from(seccomp.profile).toString("utf8")}`);
  if (apparmor?.mode === "disabled") options.push("apparmor=unconfined");
  if (noNewPrivileges) options.push("no-new-privileges=true");
  return options;
}

/**
 * Limits only: reservations concern the scheduler. The engine's swap value is memory plus swap, or -1 for
 * unlimited.
 */
function resources(requirements: ResourceRequirements | null): HostConfig {
  const limits = requirements?.limits;
  const swap = requirements?.swapBytes?.value;
  const memory = limits?.memoryBytes ?? 0;
  return {
    NanoCpus: limits?.nanoCpus ?? 0,
    Memory: memory,
    ...(swap !== undefined && { MemorySwap: swap < 0 ? -1 : memory + swap }),
    ...(requirements?.memorySwappiness && {
      MemorySwappiness: requirements.memorySwappiness.value,
    }),
    ...(limits?.pids && { PidsLimit: limits.pids }),
  };
}

/**
 * The task with its CPU limits capped at `nanoCpus`, the node's capacity; 0 = unknown. A higher limit would have the
 * same effect, but the engine rejects it.
 */
export function withinCpus(task: Task, nanoCpus: number): Task {
  const { spec } = task;
  if (!spec || nanoCpus === 0) return task;
  const capped = <T extends Pick<TaskSpec, "resources">>(one: T): T => {
    const limits = one.resources?.limits;
    if (!limits || limits.nanoCpus <= nanoCpus) return one;
    return { ...one, resources: { ...one.resources, limits: { ...limits, nanoCpus } } };
  };
  return { ...task, spec: { ...capped(spec), sidecars: spec.sidecars.map(capped) } };
}

/** Converts `IP name…` lines to the engine's `name:IP`, one for each name. */
function extraHosts(lines: readonly string[]): string[] {
  return lines.flatMap((line) => {
    const [address = "", ...names] = line.trim().split(/\s+/);
    return names.map((name) => `${name}:${address}`);
  });
}

function logConfig(driver: Driver | null): HostConfig {
  // Options without a name are for the engine's default driver.
  if (!driver || (driver.name === "" && Object.keys(driver.options).length === 0)) return {};
  return { LogConfig: { Type: driver.name, Config: driver.options } };
}

/** The devices in the task's spec, and those assigned as named generic resources. */
function deviceConfig(task: Task, spec: ContainerSpec): HostConfig {
  const { nodes, cdi, gpus } = taskDevices(spec.devices, task.assignedGenericResources);
  const requests: DeviceRequest[] = [];
  if (cdi.length > 0) requests.push({ Driver: "cdi", DeviceIDs: [...cdi] });
  // The same request as `docker run --gpus device=…`.
  if (gpus.length > 0)
    requests.push({ Driver: "nvidia", DeviceIDs: [...gpus], Capabilities: [["gpu"]] });
  return {
    ...(nodes.length > 0 && {
      Devices: nodes.map(({ host, target, permissions }) => ({
        PathOnHost: host,
        PathInContainer: target,
        CgroupPermissions: permissions,
      })),
    }),
    ...(requests.length > 0 && { DeviceRequests: requests }),
  };
}

const NAMESPACE_MODES: Readonly<Record<string, string>> = {
  cgroup: "CgroupnsMode",
  ipc: "IpcMode",
  pid: "PidMode",
  user: "UsernsMode",
  uts: "UTSMode",
} satisfies Record<HostNamespace, string>;

function namespaceModes({ hostNamespaces }: ContainerSpec): HostConfig {
  const modes = Object.entries(NAMESPACE_MODES).filter(([name]) => hostNamespaces.includes(name));
  return Object.fromEntries(modes.map(([, mode]) => [mode, "host"]));
}

/** The engine's host configuration for a task, without its mounts, networks and ports. */
export function toHostConfig(task: Task, spec: ContainerSpec): HostConfig {
  return {
    ...resources(task.spec?.resources ?? null),
    ...logConfig(task.logDriver ?? task.spec?.logDriver ?? null),
    ...(spec.init && { Init: spec.init.value }),
    Isolation: spec.isolation || "default",
    ReadonlyRootfs: spec.readOnly,
    GroupAdd: [...spec.groups],
    ExtraHosts: extraHosts(spec.hosts),
    Dns: [...(spec.dnsConfig?.nameservers ?? [])],
    DnsSearch: [...(spec.dnsConfig?.search ?? [])],
    DnsOptions: [...(spec.dnsConfig?.options ?? [])],
    Sysctls: { ...spec.sysctls },
    ...(spec.privileged && { Privileged: true }),
    ...namespaceModes(spec),
    ...(spec.deviceCgroupRules.length > 0 && { DeviceCgroupRules: [...spec.deviceCgroupRules] }),
    CapAdd: [...spec.capabilityAdd],
    CapDrop: [...spec.capabilityDrop],
    Ulimits: spec.ulimits.map(({ name, soft, hard }) => ({ Name: name, Soft: soft, Hard: hard })),
    OomScoreAdj: spec.oomScoreAdj,
    SecurityOpt: securityOptions(spec.privileges),
    ...deviceConfig(task, spec),
  };
}
