import { BlockList, isIP } from "node:net";
import type { JsonObject } from "./json-object.ts";
import { badRequest } from "./request-error.ts";
import type { HostAddress, NamedInterfaces } from "./swarm-node.ts";
import { DEFAULTS } from "../contract/defaults.ts";
import { hostPortText, type HostPort, PORT_MAX } from "../lib/host-port.ts";

const UNSPECIFIED = new Set(["0.0.0.0", "::"]);

/** Bridges and virtual links of container engines and overlays. Other machines never reach this one through them. */
const CONTAINER_INTERFACE = /^(docker|br-|veth|virbr|cni|vx-|ov-|ovbr|ovvx|skep0$)/;

/** Whether `host` is a specific address rather than all addresses of the machine. */
export function isSpecific({ host }: HostPort): boolean {
  return !UNSPECIFIED.has(host);
}

/** Whether the machine has the IP address `ip`, in any notation. */
export function isOfHost(ip: string, addresses: readonly HostAddress[]): boolean {
  const own = new BlockList();
  own.addSubnet("127.0.0.0", 8);
  for (const { address } of addresses) own.addAddress(address, familyOf(address));
  return isIP(ip) !== 0 && own.check(ip, familyOf(ip));
}

function familyOf(ip: string): "ipv4" | "ipv6" {
  return isIP(ip) === 6 ? "ipv6" : "ipv4";
}

/** Pasted text often has blanks and line ends around it. */
function readHostPort(given: string, port: number): HostPort {
  const text = given.trim();
  const match = /^(?:\[([^\]]*)\]|([^:]*))(?::(\d{1,5}))?$/.exec(text);
  if (!match && isIP(text) === 6) return { host: text, port };
  const named = match?.[3] === undefined ? port : Number(match[3]);
  if (!match || named > PORT_MAX) throw badRequest(`invalid address "${text}": use host[:port]`);
  return { host: match[1] ?? match[2] ?? "", port: named };
}

function describe({ address, name }: HostAddress): string {
  return `${address} on interface ${name}`;
}

function usable({ address }: HostAddress): boolean {
  return !address.toLowerCase().startsWith("fe80:");
}

/** The address of interface `name`, IPv4 first; undefined when there is no such interface. */
function interfaceAddress(name: string, addresses: readonly HostAddress[]): string | undefined {
  const own = addresses.filter((address) => address.name === name && usable(address));
  const v4 = own.filter(({ address }) => isIP(address) === 4);
  if (v4.length > 1)
    throw badRequest(
      `interface ${name} has more than one IPv4 address (${v4[0]?.address} and ${v4[1]?.address})`,
    );
  return (v4[0] ?? own[0])?.address;
}

/** The only address by which other machines can reach this one. Throws 400 when there are several or none. */
function systemAddress(addresses: readonly HostAddress[]): string {
  const outer = addresses.filter(
    (address) => !address.internal && usable(address) && !CONTAINER_INTERFACE.test(address.name),
  );
  const v4 = outer.filter(({ address }) => isIP(address) === 4);
  const [first, second] = v4.length > 0 ? v4 : outer;
  const details = { reason: "no-advertise-address" } as const;
  if (!first) throw badRequest("could not find the system's IP address", details);
  if (!second) return first.address;
  const advice = "could not choose an IP address to advertise since this system has multiple";
  if (first.name === second.name)
    throw badRequest(
      `${advice} addresses on interface ${first.name} (${first.address} and ${second.address})`,
      details,
    );
  throw badRequest(
    `${advice} addresses on different interfaces (${describe(first)} and ${describe(second)})`,
    details,
  );
}

/** `ListenAddr`: an IP or an interface, with an optional port. Throws 400. */
export function readListenAddr(
  text: string,
  addresses: readonly HostAddress[],
  usualPort: number = DEFAULTS.managerPort,
): HostPort {
  if (text === "") throw badRequest(`invalid ListenAddr "": invalid empty address`);
  const { host, port } = readHostPort(text, usualPort);
  if (host === "") return { host: "0.0.0.0", port };
  const ip = isIP(host) ? host : interfaceAddress(host, addresses);
  if (ip === undefined)
    throw badRequest(
      "listen address must be an IP address or network interface (with optional port number)",
    );
  return { host: ip, port };
}

/** One of `RemoteAddrs`: a manager to join through, as `host:port`. Throws 400. */
export function readRemoteAddr(text: string): string {
  const { host, port } = readHostPort(text, DEFAULTS.managerPort);
  if (host === "" || /\s/.test(host))
    throw badRequest(`invalid address "${text.trim()}": use the HOST[:PORT] of a manager`);
  return hostPortText({ host, port });
}

/**
 * `AdvertiseAddr`: an IP or an interface, with an optional port. If empty, the listen address or the system's only
 * address. Throws 400; clients recognise the text about several addresses.
 */
export function readAdvertiseAddr(
  text: string,
  listen: HostPort,
  addresses: readonly HostAddress[],
): HostPort {
  if (text === "")
    return isSpecific(listen) ? listen : { host: systemAddress(addresses), port: listen.port };
  const { host, port } = readHostPort(text, listen.port);
  const ip = isIP(host) ? host : interfaceAddress(host, addresses);
  if (ip === undefined || UNSPECIFIED.has(ip))
    throw badRequest(
      "advertise address must be a non-zero IP address or network interface " +
        "(with optional port number)",
    );
  return { host: ip, port };
}

/** `DataPathAddr`: an IP or an interface; empty stays empty. Throws 400. */
export function readDataPathAddr(text: string, addresses: readonly HostAddress[]): string {
  if (text === "") return "";
  const ip = isIP(text) ? text : interfaceAddress(text, addresses);
  if (ip === undefined || UNSPECIFIED.has(ip))
    throw badRequest("data path address must be a non-zero IP address or network interface");
  return ip;
}

/** The interface names in a valid `AdvertiseAddr` and `DataPathAddr`, as a request field; absent if there are none. */
export function readInterfaces(body: Pick<JsonObject, "text">): {
  readonly interfaces?: NamedInterfaces;
} {
  const [advertise, dataPath] = ["AdvertiseAddr", "DataPathAddr"].map((field) => {
    const { host } = readHostPort(body.text(field), 0);
    return host === "" || isIP(host) ? undefined : host;
  });
  return advertise || dataPath ? { interfaces: { advertise, dataPath } } : {};
}
