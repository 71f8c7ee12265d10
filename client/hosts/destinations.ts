/** How the nodes of a swarm are reached. */
import { parseSshHost, sshHostText, type SshHost } from "../transport/endpoint.ts";
import { nodeName } from "../../contract/views/swarm.ts";
import type { Node } from "../../contract/api/types.ts";
import { SwarmError } from "../../lib/errors.ts";
import { splitHostPort } from "../../lib/host-port.ts";
import { THIS_HOST } from "./host.ts";

/** A node that an earlier command has reached over SSH. */
export interface KnownNode {
  readonly id: string;
  readonly destination: string;
  /** Its {@link nodeAddress} and role at that time. */
  readonly address: string;
  readonly isManager: boolean;
}

/** The user's SSH options. */
export interface Logins {
  /** Destinations by the host name of the node. */
  readonly named: Readonly<Record<string, string>>;
  /** The user for all other nodes; undefined leaves it to what is known, or else to ssh. */
  readonly user: string | undefined;
  readonly known?: readonly KnownNode[];
  /** The user for nodes that are not known. */
  readonly usualUser?: string | undefined;
  readonly ownAddresses: readonly string[];
}

/** The address at which other nodes reach a node. The status of a leader may have a wildcard or loopback address. */
export function nodeAddress({ ManagerStatus, Status }: Node): string {
  return ManagerStatus?.Addr ? splitHostPort(ManagerStatus.Addr).host : (Status.Addr ?? "");
}

/**
 * The SSH login for a known node. If it was reached at its own node address, the login follows changes of that address.
 */
function loginAt({ destination, address }: KnownNode, node: Node): SshHost {
  const login = parseSshHost(destination);
  return login.host === address ? { ...login, host: nodeAddress(node) || address } : login;
}

/** What is known of the present `nodes` after a command has reached some of them. */
export function knownNodesAfter(
  before: readonly KnownNode[],
  nodes: readonly Node[],
  reachedAt: (node: Node) => string | undefined,
): readonly KnownNode[] {
  return nodes.flatMap((node) => {
    const earlier = before.find(({ id }) => id === node.ID);
    const destination = reachedAt(node) ?? (earlier && sshHostText(loginAt(earlier, node)));
    if (destination === undefined || destination === THIS_HOST) return [];
    const isManager = node.Spec.Role === "manager";
    return { id: node.ID, destination, address: nodeAddress(node), isManager };
  });
}

/** The destination of each node, by its id. Throws `not-found` when `named` has a name that no node has. */
export function destinationsOf(
  nodes: readonly Node[],
  { named, user, known = [], usualUser, ownAddresses }: Logins,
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
    const earlier = known.find(({ id }) => id === node.ID);
    if (earlier) {
      const login = loginAt(earlier, node);
      return sshHostText({ ...login, user: user ?? login.user });
    }
    if (ownAddresses.includes(host)) return THIS_HOST;
    return sshHostText({ ...parseSshHost(host), user: user ?? usualUser });
  };
  return new Map(nodes.map((node) => [node.ID, destinationOf(node)]));
}
