import type {
  ContainerInspectInfo,
  EndpointsConfig,
  EndpointSettings,
  HostConfig,
  NetworkInfo,
} from "dockerode";
import { make } from "../../../proto/codec.ts";
import type { ContainerSpec, Task } from "../../../proto/generated.ts";
import { overlayResolvConf, RESOLV_CONF } from "../network-files.ts";
import { NO_NETWORK, type TaskInterface, type TaskNetwork } from "../runtime.ts";
import type { TaskFile } from "../task-files.ts";
import { nativeEndpoints } from "./native-network.ts";

/** The first minor version of the engine's API that can create a container on several networks. */
const API_MINOR_WITH_SEVERAL = 44;
/** The first that lets the default route be chosen; earlier ones use the first network by name. */
const API_MINOR_WITH_GATEWAYS = 48;

/** How a container is connected to networks. */
export interface ContainerNetworks {
  readonly joined: TaskNetwork;
  /** The networks that the container is created on. */
  readonly created: EndpointsConfig;
  /** The networks that it is connected to before it starts, if the engine can create it on one only. */
  readonly connected: EndpointsConfig;
}

/** The networks of a container that is on none of the cluster's. */
export const UNJOINED: ContainerNetworks = Object.freeze({
  joined: NO_NETWORK,
  created: {},
  connected: {},
});

/** The node's own network that the task asks for; undefined = the engine's default. */
function nodeNetwork({ spec }: Task): string | undefined {
  return (spec?.networks ?? []).find((one) => one.nodeNetwork !== "")?.nodeNetwork;
}

/** The client's types lack this field. */
type Endpoint = EndpointSettings & { readonly GwPriority?: number };

/** The task's endpoints, for an engine whose API has the minor version `apiMinor`. */
export function containerNetworks(
  task: Task,
  joined: TaskNetwork,
  apiMinor: number,
): ContainerNetworks {
  const { interfaces } = joined;
  const exit = interfaces.find(({ isInternal }) => !isInternal);
  const hasPriority = apiMinor >= API_MINOR_WITH_GATEWAYS && interfaces.length > 1;
  const endpoints = interfaces.map((one): readonly [string, Endpoint] => {
    const found = task.networks.find(({ networkId }) => networkId === one.networkId);
    const options = found?.driverOpts ?? {};
    const endpoint = {
      IPAMConfig: {
        IPv4Address: one.address,
        ...(one.ipv6 && { IPv6Address: one.ipv6.address }),
      },
      ...(Object.keys(options).length > 0 && { DriverOpts: { ...options } }),
      ...(hasPriority && one === exit && { GwPriority: 1 }),
    };
    return [one.networkName, endpoint];
  });
  const own = nodeNetwork(task);
  const others = [...nativeEndpoints(task), ...endpoints];
  const all = own === undefined ? others : [[own, {}] as const, ...others];
  const count = apiMinor >= API_MINOR_WITH_SEVERAL ? all.length : 1;
  return {
    joined,
    created: Object.fromEntries(all.slice(0, count)),
    connected: Object.fromEntries(all.slice(count)),
  };
}

/**
 * Whether a container that has never run lacks one of its assigned addresses. An engine that stops during the
 * creation may leave such a container, which cannot start.
 */
export function lacksAddresses(
  { State, NetworkSettings }: ContainerInspectInfo,
  { created }: ContainerNetworks,
): boolean {
  if (State.Status !== "created") return false;
  return Object.entries(created).some(
    ([name, { IPAMConfig }]) => IPAMConfig && !NetworkSettings.Networks?.[name]?.IPAMConfig,
  );
}

/** The IPv4 addresses of a container's endpoint: the one in use, and the one that it gets when it starts. */
export function addressesOf(endpoint: NetworkInfo | undefined): readonly string[] {
  return [endpoint?.IPAddress, endpoint?.IPAMConfig?.IPv4Address].filter(Boolean);
}

/** The network mode, which names the container's main network. */
export function networkMode(task: Task, { joined }: ContainerNetworks): HostConfig {
  const name =
    nodeNetwork(task) ?? nativeEndpoints(task)[0]?.[0] ?? joined.interfaces[0]?.networkName;
  return name === undefined ? {} : { NetworkMode: name };
}

/**
 * The task's `/etc/resolv.conf`. It names the node's name server, which resolves the names on the task's networks
 * and forwards other queries to the servers in the spec. `read` returns a file of the node. Null for a task that is
 * on none of the cluster's networks.
 */
export function resolverFile(
  { dnsConfig }: Pick<ContainerSpec, "dnsConfig">,
  [first]: readonly TaskInterface[],
  read: (path: string) => string,
): TaskFile | null {
  if (!first) return null;
  const text = overlayResolvConf(dnsConfig, first, read(RESOLV_CONF));
  const target = make("FileTarget", { name: RESOLV_CONF, uid: "0", gid: "0", mode: 0o444 });
  return { kind: "config", target, data: Buffer.from(text) };
}
