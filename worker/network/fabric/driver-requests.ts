/** The messages of the Docker Engine's protocol for network drivers (libnetwork's `remote` driver). */
import { isIPv4, isIPv6 } from "node:net";
import ipaddr from "ipaddr.js";
import { invalid } from "../../../lib/errors.ts";
import type { TaskInterface } from "../../runtime/runtime.ts";
import type { Endpoint } from "./endpoints.ts";
import { INGRESS_OPTION, NAME_OPTION, type IngressOption } from "./protocol.ts";

/** The fields that are used from the engine's requests. */
export interface DriverRequest {
  readonly EndpointID?: string;
  readonly SandboxKey?: string;
  readonly Interface?: {
    readonly Address?: string;
    readonly AddressIPv6?: string;
    readonly MacAddress?: string;
  } | null;
  readonly Options?: Readonly<Record<string, unknown>> | null;
}

export interface StaticRoute {
  readonly Destination: string;
  readonly RouteType: typeof VIA_NEXT_HOP | typeof ON_LINK;
  readonly NextHop?: string;
}

const VIA_NEXT_HOP = 0;
const ON_LINK = 1;

/** Docker's option of an endpoint: the kernel settings of its interface. */
const SYSCTLS_OPTION = "com.docker.network.endpoint.sysctls";

/** The endpoint that `CreateEndpoint` describes. Its values become parts of commands, so all are checked. */
export function readEndpoint({
  EndpointID: id = "",
  Interface: given,
  Options: options,
}: DriverRequest): Endpoint {
  const [address = ""] = (given?.Address ?? "").split("/");
  const [ipv6 = ""] = (given?.AddressIPv6 ?? "").split("/");
  const mac = given?.MacAddress ?? "";
  const isWellFormed =
    /^[\da-f]{12,}$/.test(id) && /^(?:(?:[\da-f]{2}:){5}[\da-f]{2})?$/i.test(mac);
  if (!isWellFormed || !areAddresses(address, ipv6))
    throw invalid("the endpoint has no valid id, IPv4 address or MAC address");
  const option = options?.[INGRESS_OPTION];
  const ingress =
    option === undefined ? null : readIngress(typeof option === "string" ? option : "");
  const device = readDevice(options ?? {});
  return { id, address, ipv6, mac, ingress, sandbox: "", links: [], ...(device && { device }) };
}

/** The requested name of the interface. Empty for `eth0`, `eth1` …, which the engine assigns and expects to be free. */
function readDevice(options: Readonly<Record<string, unknown>>): string {
  const name = options[NAME_OPTION] ?? "";
  if (typeof name !== "string" || !/^(?:\w[\w.-]{0,14})?$/.test(name))
    throw invalid(
      `the driver option ${NAME_OPTION} must be at most 15 letters, digits and characters of _.-`,
    );
  if (/^(?:eth\d+)?$/.test(name)) return "";
  if (options[SYSCTLS_OPTION] !== undefined)
    throw invalid(
      `the driver options ${NAME_OPTION} and ${SYSCTLS_OPTION} cannot be combined on an overlay: leave out one`,
    );
  return name;
}

function areAddresses(ipv4: unknown, ipv6: unknown): boolean {
  if (typeof ipv4 !== "string" || typeof ipv6 !== "string") return false;
  return isIPv4(ipv4) && (ipv6 === "" || (isIPv6(ipv6) && !ipv6.includes("%")));
}

function readIngress(text: string): IngressOption {
  try {
    const { address, ipv6, udpPorts } = JSON.parse(text) as IngressOption;
    if (areAddresses(address, ipv6) && udpPorts.every((port) => Number.isInteger(port) && port > 0))
      return { address, ipv6, udpPorts };
  } catch {
    // Rejected below.
  }
  throw invalid(`the driver option ${INGRESS_OPTION} is reserved for tasks: leave it out`);
}

/** The routes of a container's interface, besides those to its own subnets. */
export function staticRoutes({
  otherSubnets,
  ipv6,
  furtherGateway,
}: TaskInterface): readonly StaticRoute[] {
  const onLink = (Destination: string): StaticRoute => ({ Destination, RouteType: ON_LINK });
  const routes = otherSubnets.map(onLink);
  if (!ipv6 || furtherGateway !== undefined) return routes;
  // The two half-subnet routes override the engine's route, so the container only resolves the node's address.
  const viaNode = halvesOf(ipv6.subnet).map((Destination): StaticRoute => {
    return { Destination, RouteType: VIA_NEXT_HOP, NextHop: ipv6.gateway };
  });
  return [...routes, onLink(`${ipv6.gateway}/128`), ...viaNode];
}

function halvesOf(subnet: string): readonly string[] {
  const [first, bits] = ipaddr.IPv6.parseCIDR(subnet);
  const upper = first
    .toByteArray()
    .map((byte, at) => (at === bits >> 3 ? byte | (0x80 >> (bits % 8)) : byte));
  return [first, ipaddr.fromByteArray(upper)].map((half) => `${half.toString()}/${bits + 1}`);
}
