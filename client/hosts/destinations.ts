/** How the nodes of a swarm are reached. */
import { parseSshHost, sshHostText } from "../transport/endpoint.ts";
import { nodeName } from "../views/swarm.ts";
import type { Node } from "../../contract/api/types.ts";
import { SwarmError } from "../../lib/errors.ts";
import { splitHostPort } from "../../lib/host-port.ts";
import { THIS_HOST } from "./host.ts";

/** The user's SSH options. */
export interface Logins {
  /** Destinations by the host name of the node. */
  readonly named: Readonly<Record<string, string>>;
  /** The user for all other nodes; undefined leaves it to ssh. */
  readonly user: string | undefined;
  readonly ownAddresses: readonly string[];
}

/** The address at which other nodes reach a node. The status of a leader may have a wildcard or loopback address. */
export function nodeAddress({ ManagerStatus, Status }: Node): string {
  return ManagerStatus?.Addr ? splitHostPort(ManagerStatus.Addr).host : (Status.Addr ?? "");
}

/** The destination of each node, by its id. Throws `not-found` when `named` has a name that no node has. */
export function destinationsOf(
  nodes: readonly Node[],
  { named, user, ownAddresses }: Logins,
): ReadonlyMap<string, string> {
  const names = nodes.map(nodeName);
  const unknown = Object.keys(named).find((name) => !names.includes(name));
  if (unknown !== undefined)
    throw new SwarmError(
      "not-found",
      `--ssh names ${unknown}, but the nodes are ${names.join(", ")}`,
    );
  const destinationOf = (node: Node): string => {
    const host = nodeAddress(node) || nodeName(node);
    if (Object.hasOwn(named, nodeName(node))) return named[nodeName(node)] ?? "";
    return ownAddresses.includes(host) ? THIS_HOST : sshHostText({ ...parseSshHost(host), user });
  };
  return new Map(nodes.map((node) => [node.ID, destinationOf(node)]));
}
