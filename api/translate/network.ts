import type * as Skep from "../../contract/api/skep-types.ts";
import { NATIVE_LABEL } from "../../model/native-network.ts";
import { isOverlay } from "../../model/overlay.ts";
import { make } from "../../proto/codec.ts";
import type {
  GetNetworkResponse,
  IpamConfig,
  IpamOptions,
  Network,
  NetworkSpec,
  SubnetUsage,
} from "../../proto/generated.ts";
import type { ApiVersion } from "../api-version.ts";
import type { JsonObject } from "../json-object.ts";
import type { LocalNetwork } from "../local/overlay-bridges.ts";
import { can } from "../version-changes.ts";
import { driverJson, metaJson, some, timeText, type Docker } from "./common.ts";

function ipamConfigsJson(ipam: IpamOptions | null): Docker.AddressPool[] {
  return (ipam?.configs ?? []).map(({ subnet, range, gateway, reserved }): Docker.AddressPool => ({
    Subnet: some(subnet),
    IPRange: some(range),
    Gateway: some(gateway),
    AuxiliaryAddresses: some(reserved),
  }));
}

/**
 * The IPAM driver's options; null if the user has set none. An overlay's also get Docker's option for serial
 * allocation, because the managers always assign its addresses in sequence.
 */
function ipamDriverOptions(
  network: Network,
  options: Readonly<Record<string, string>>,
): Docker.Labels | null {
  if (!some(options)) return null;
  return isOverlay(network) ? { ...options, "com.docker.network.ipam.serial": "true" } : options;
}

export function networkJson(network: Network): Docker.Network {
  const { spec } = network;
  const ipam = network.ipam ?? spec?.ipam ?? null;
  const ipamDriver = ipam?.driver ?? null;
  const driver = network.driverState ?? spec?.driver ?? null;
  return {
    Name: spec?.annotations?.name ?? "",
    Id: network.id,
    Created: timeText(network.meta?.createdAtMs ?? 0),
    Scope: "swarm",
    Driver: driver?.name || "overlay",
    EnableIPv4: true,
    EnableIPv6: network.ipv6 || (spec?.ipv6Enabled ?? false),
    IPAM: {
      Driver: ipamDriver?.name || "default",
      Options: ipamDriverOptions(network, ipamDriver?.options ?? {}),
      Config: ipamConfigsJson(ipam),
    },
    Internal: spec?.internal ?? false,
    Attachable: spec?.attachable ?? false,
    Ingress: spec?.ingress ?? false,
    ConfigFrom: { Network: spec?.configFrom ?? "" },
    ConfigOnly: false,
    Containers: null,
    Options: some({ ...spec?.driver?.options, ...network.driverState?.options }) ?? null,
    Labels: spec?.annotations?.labels ?? {},
  };
}

export interface NetworkDetails extends Pick<GetNetworkResponse, "subnets" | "peers"> {
  /** The local engine's network for it; undefined when no container on this node uses it. */
  readonly bridge: LocalNetwork | undefined;
  /** Services by name. */
  readonly services: Docker.Network["Services"];
}

/** The containers of this node, and the node itself under Docker's name for it. */
function containersJson({ spec }: Network, bridge: LocalNetwork): Docker.Network["Containers"] {
  // The node has no address of its own on a native network (one that is no overlay, such as a swarm-scoped bridge).
  if (bridge.Labels?.[NATIVE_LABEL]) return { ...bridge.Containers };
  // As in Docker, the node leaves an overlay with its last container.
  if (!spec?.ingress && Object.keys(bridge.Containers ?? {}).length === 0) return {};
  const addresses = (bridge.IPAM?.Config ?? []).map(
    ({ Subnet: subnet = "", Gateway: gateway = "" }) => `${gateway}/${subnet.split("/")[1] ?? ""}`,
  );
  const name = spec?.annotations?.name ?? "";
  const node: Docker.NetworkContainer = {
    Name: `${name}-endpoint`,
    EndpointID: "",
    MacAddress: "",
    IPv4Address: addresses[0] ?? "",
    IPv6Address: addresses[1] ?? "",
  };
  return { ...bridge.Containers, [spec?.ingress ? `${name}-sbox` : `lb-${name}`]: node };
}

export function networkDetailsJson(
  network: Network,
  { subnets, peers, bridge, services }: NetworkDetails,
  version: ApiVersion | undefined,
): Docker.Network {
  const use = subnets.map(
    ({ subnet, inUse, available, reserved }): [string, Docker.SubnetStatus] => [
      subnet,
      { IPsInUse: inUse, IPsReserved: reserved, DynamicIPsAvailable: available },
    ],
  );
  return {
    ...networkJson(network),
    Containers: bridge ? containersJson(network, bridge) : null,
    Peers: some(peers.map(({ hostname, address }) => ({ Name: hostname, IP: address }))),
    Services: some(services),
    Status:
      use.length > 0 && can(version, "network status")
        ? { IPAM: { Subnets: Object.fromEntries(use) } }
        : undefined,
  };
}

export function usageJson({ subnet, inUse, reserved, available }: SubnetUsage): Skep.SubnetUsage {
  return { Subnet: subnet, Used: inUse, Reserved: reserved, Free: available };
}

/** A network as part of a task's `NetworksAttachments`. */
export function attachedNetworkJson(network: Network): Docker.AttachedNetwork {
  const { spec, ipam } = network;
  return {
    ID: network.id,
    ...metaJson(network.meta),
    Spec: {
      Name: some(spec?.annotations?.name ?? ""),
      Labels: spec?.annotations?.labels ?? {},
      DriverConfiguration: driverJson(spec?.driver ?? null),
      IPv6Enabled: some(spec?.ipv6Enabled ?? false),
      Internal: some(spec?.internal ?? false),
      Attachable: some(spec?.attachable ?? false),
      Ingress: some(spec?.ingress ?? false),
      IPAMOptions: spec?.ipam ? ipamOptionsJson(spec.ipam) : undefined,
      Scope: "swarm",
    },
    DriverState: driverJson(network.driverState) ?? {},
    IPAMOptions: ipam ? ipamOptionsJson(ipam) : undefined,
  };
}

function ipamOptionsJson(ipam: IpamOptions): Docker.IpamOptions {
  const configs = ipam.configs.map(({ subnet, range, gateway }): Docker.IpamConfig => ({
    Subnet: some(subnet),
    Range: some(range),
    Gateway: some(gateway),
  }));
  return { Driver: driverJson(ipam.driver) ?? {}, Configs: some(configs) };
}

function readIpam(json: JsonObject | undefined): IpamOptions | null {
  if (!json) return null;
  const options = json.map("Options");
  const driver = json.text("Driver") || (some(options) ? "default" : "");
  return make("IpamOptions", {
    driver: driver ? { name: driver, options } : null,
    configs: json.list("Config").map(readIpamConfig),
  });
}

export function readIpamConfig(json: JsonObject): IpamConfig {
  return {
    subnet: json.text("Subnet"),
    range: json.text("IPRange"),
    gateway: json.text("Gateway"),
    reserved: json.map("AuxiliaryAddresses"),
  };
}

export function readNetworkSpec(json: JsonObject): NetworkSpec {
  return make("NetworkSpec", {
    annotations: { name: json.text("Name"), labels: json.map("Labels") },
    driver: { name: json.text("Driver"), options: json.map("Options") },
    ipv6Enabled: json.flag("EnableIPv6") ?? false,
    internal: json.flag("Internal") ?? false,
    attachable: json.flag("Attachable") ?? false,
    ingress: json.flag("Ingress") ?? false,
    ipam: readIpam(json.object("IPAM")),
    configFrom: json.object("ConfigFrom")?.text("Network") ?? "",
  });
}
