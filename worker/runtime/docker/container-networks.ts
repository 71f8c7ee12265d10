import type {
  ContainerInspectInfo,
  EndpointsConfig,
  EndpointSettings,
  HostConfig,
  NetworkInfo,
} from "dockerode";
import { failedPrecondition } from "../../../lib/errors.ts";
import type { Task } from "../../../proto/generated.ts";
import { INGRESS_OPTION, NAME_OPTION, type IngressOption } from "../../network/fabric/protocol.ts";
import { NO_NETWORK, type TaskInterface, type TaskNetwork } from "../runtime.ts";
import { enginesIpv6 } from "./engine-network.ts";
import { nativeEndpoints } from "./native-network.ts";

/** The first minor version of the engine's API that can create a container on several networks. */
const API_MINOR_WITH_SEVERAL = 44;
/** The first one whose engine lets an interface have a chosen name. Older ones ignore the option. */
const API_MINOR_WITH_NAMES = 48;

export interface ContainerNetworks {
  readonly joined: TaskNetwork;
  /** The networks that the container is created on. */
  readonly created: EndpointsConfig;
  /** The networks that it is connected to before it starts, if the engine can create it on one only. */
  readonly connected: EndpointsConfig;
}

export const UNJOINED: ContainerNetworks = Object.freeze({
  joined: NO_NETWORK,
  created: {},
  connected: {},
});

/** The node's own network that the task asks for; undefined = the engine's default. */
function nodeNetwork({ spec }: Task): string | undefined {
  return (spec?.networks ?? []).find((one) => one.nodeNetwork !== "")?.nodeNetwork;
}

/**
 * The interfaces for which the container joins an engine network. The driver attaches the ingress interface along with
 * another one, so that the container's name does not resolve to its ingress address. But a container needs one
 * non-internal network for external access.
 */
export function enginesInterfaces({ interfaces }: TaskNetwork): readonly TaskInterface[] {
  const overlays = interfaces.filter(({ ingress }) => !ingress);
  return overlays.some(({ isInternal }) => !isInternal) ? overlays : interfaces;
}

function ingressOption({ address, ipv6, ingress }: TaskInterface): string {
  const option: IngressOption = {
    address,
    ipv6: ipv6?.address ?? "",
    udpPorts: ingress?.udpPorts ?? [],
  };
  return JSON.stringify(option);
}

/** The task's endpoints, for an engine whose API has the minor version `apiMinor`. */
export function containerNetworks(
  task: Task,
  joined: TaskNetwork,
  apiMinor: number,
): ContainerNetworks {
  const interfaces = enginesInterfaces(joined);
  const ingress = joined.interfaces.find((one) => one.ingress);
  const carrier = interfaces.find(({ isInternal }) => !isInternal);
  const endpoints = interfaces.map((one): readonly [string, EndpointSettings] => {
    const found = task.networks.find(({ networkId }) => networkId === one.networkId);
    const { [INGRESS_OPTION]: _reserved, ...asked } = found?.driverOpts ?? {};
    const options = {
      ...asked,
      ...(ingress && one === carrier && { [INGRESS_OPTION]: ingressOption(ingress) }),
    };
    const ipv6 = enginesIpv6(one);
    const endpoint = {
      IPAMConfig: { IPv4Address: one.address, ...(ipv6 && { IPv6Address: ipv6.address }) },
      ...(Object.keys(options).length > 0 && { DriverOpts: options }),
    };
    return [one.networkName, endpoint];
  });
  const own = nodeNetwork(task);
  const others = [...nativeEndpoints(task), ...endpoints];
  const named = others.find(([, { DriverOpts }]) => DriverOpts?.[NAME_OPTION]);
  if (named && apiMinor < API_MINOR_WITH_NAMES)
    throw failedPrecondition(
      `naming the interface on network ${named[0]} needs Docker Engine 28.0 or later. Upgrade this node's engine, or remove interface_name (${NAME_OPTION})`,
      { details: { reason: "engine-too-old", name: named[0] } },
    );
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

export function networkMode(task: Task, { joined }: ContainerNetworks): HostConfig {
  const name =
    nodeNetwork(task) ?? nativeEndpoints(task)[0]?.[0] ?? joined.interfaces[0]?.networkName;
  return name === undefined ? {} : { NetworkMode: name };
}
