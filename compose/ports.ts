import { refusalOfHostAddress } from "../lib/host-address.ts";
import { PORT_MAX } from "../lib/host-port.ts";
import type { Port } from "../contract/api/base-types.ts";

export interface PortJson extends Omit<Port, "Name"> {
  readonly TargetPort: number;
}

const SHORT = /^(?:(\[[^\]]*\]|[^:[\]]*):)?(?:(\d*(?:-\d+)?):)?(\d+)(?:-(\d+))?(?:\/(\w+))?$/;
/** An IPv6 address without brackets, before both ports. */
const BARE_IPV6 = /^([\da-f]*:[\da-f]*:[\da-f:.]*)(?=:[\d-]*:[^:]*$)/i;

interface Range {
  readonly first: number;
  readonly last: number;
}

function rangeOf(first: string, last: string | undefined, text: string): Range {
  const range = { first: Number(first), last: Number(last ?? first) };
  if (range.first < 1 || range.last > PORT_MAX || range.first > range.last)
    throw new Error(`"${text}" is not a port or a range between 1 and ${PORT_MAX}`);
  return range;
}

/** The ports of one short form. */
export interface PortRange {
  readonly count: number;
  readonly portAt: (index: number) => PortJson;
  /** The address to listen on; empty = all. */
  readonly address: string;
}

/** The short form of a port, `[ADDRESS:][PUBLISHED:]TARGET[/PROTOCOL]`, each part a port or a range. */
export function readPortRange(text: string): PortRange {
  // In `8080:80` the first part matches the address.
  const shifted =
    /^\d+(?:-\d+)?:\d/.test(text) && !/^\d+(?:-\d+)?:\d+(?:-\d+)?:/.test(text) ? `:${text}` : text;
  const match = SHORT.exec(shifted.replace(BARE_IPV6, "[$1]"));
  if (!match?.[3])
    throw new Error(`"${text}" is not a valid port: write "PUBLISHED:TARGET", in quotes`);
  const [, address = "", published = "", first, last, protocol = "tcp"] = match;
  if (!["tcp", "udp", "sctp"].includes(protocol.toLowerCase()))
    throw new Error(`"${protocol}" is not a protocol: use tcp, udp or sctp`);
  const target = rangeOf(first, last, text);
  const Protocol = protocol.toLowerCase();
  const targets = target.last - target.first + 1;
  const [from, to] = published.split("-");
  // With 0, as without a port, the swarm chooses one.
  const host = from && published !== "0" ? rangeOf(from, to, text) : undefined;
  const hosts = host ? host.last - host.first + 1 : 0;
  if (host && targets > 1 && hosts !== targets)
    throw new Error(`"${text}" has ranges of different lengths`);
  const count = Math.max(targets, hosts);
  const portAt = (index: number): PortJson => ({
    Protocol,
    TargetPort: target.first + (targets > 1 ? index : 0),
    ...(host && { PublishedPort: host.first + index }),
    PublishMode: "ingress",
  });
  return { count, portAt, address: address.replace(/^\[|\]$/g, "") };
}

/** The field for a port's address, subnet or interface; none if `address` is empty. Throws if it is invalid. */
export function onAddress(address: string): Pick<PortJson, "HostAddresses"> {
  if (address === "") return {};
  const refusal = refusalOfHostAddress(address);
  if (refusal !== "") throw new Error(refusal);
  return { HostAddresses: [address] };
}

/** Docker's order: by published port, and otherwise as in the file. */
export function comparePorts(a: PortJson, b: PortJson): number {
  return (a.PublishedPort ?? 0) - (b.PublishedPort ?? 0);
}
