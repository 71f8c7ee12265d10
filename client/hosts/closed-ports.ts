/** Finds the ports that firewalls close between the hosts of `node add`. */
import { isIP } from "node:net";
import { MANAGER_PORT } from "../../contract/defaults.ts";
import { shellWord } from "../../lib/words.ts";
import { forEach } from "./each.ts";
import { dropsDatagrams, isBlocked } from "./firewall.ts";
import type { Host } from "./host.ts";
import type { Obstacle } from "./prerequisites.ts";
import { about } from "./until.ts";

export interface Peer {
  readonly host: Host;
  readonly isManager: boolean;
  /** Whether the host is in a swarm already. Its ports are then not tested, because its `swarmd` is using them. */
  readonly isMember: boolean;
}

export interface Network {
  /** As `--advertise-addr`. */
  readonly advertiseAddr: string;
  /** The address of the manager that the hosts join; empty if the first peer becomes that. */
  readonly leader: string;
  /** The UDP ports of the overlay traffic between tasks. */
  readonly udpPorts: readonly number[];
}

/** Links of container engines, which `swarmd` does not advertise either. */
const CONTAINER_LINKS = "docker|br-|veth|virbr|cni|vx-|ov-|ovbr|ovvx|skep0 ";

const NAT_REMEDY =
  "If the other nodes do not reach that address at all, as behind NAT, give --advertise-addr or set up a tunnel";

/** The address that a host will advertise; empty if that cannot be told. */
async function addressOf(host: Host, advertiseAddr: string, leader: string): Promise<string> {
  if (isIP(advertiseAddr)) return advertiseAddr;
  const links = advertiseAddr
    ? `dev ${shellWord(advertiseAddr)} 2>/dev/null`
    : `2>/dev/null | grep -Ev '^[0-9]+: (lo |${CONTAINER_LINKS})'`;
  const script =
    leader && !advertiseAddr
      ? `ip -o route get ${shellWord(leader)} 2>/dev/null | sed -nE 's/.* src ([^ ]+).*/\\1/p'`
      : `ip -o address show scope global ${links} | sed -nE 's/.* inet6? ([^ /]+).*/\\1/p'`;
  const all = (await host.run(script)).split("\n").filter((line) => isIP(line));
  const v4 = all.filter((address) => isIP(address) === 4);
  const [first = "", second] = v4.length > 0 ? v4 : all;
  return second === undefined ? first : "";
}

export function closed(from: Host, to: Host, address: string, port: string): Obstacle {
  return {
    Subject: to.destination,
    Cause: `${from.destination} cannot reach its port ${port} at ${address}`,
    Remedy: `open it for the other nodes, also at your provider. For example: ufw allow ${port}; with firewalld: firewall-cmd --add-port=${port}, and again with --permanent`,
  };
}

/** Tries the ports of each new node from the next peer that will use them, and the first manager's from all peers. */
export async function closedPorts(
  peers: readonly Peer[],
  { advertiseAddr, leader, udpPorts }: Network,
  signal: AbortSignal,
): Promise<readonly Obstacle[]> {
  const [first] = peers;
  if (!first || peers.length === 1) return [];
  const joined = leader || (await addressOf(first.host, advertiseAddr, ""));
  const examine = async (to: Peer): Promise<readonly Obstacle[]> => {
    if (to.isMember) return [];
    const isFounder = leader === "" && to === first;
    const host = isFounder ? joined : await addressOf(to.host, advertiseAddr, joined);
    if (host === "") return [];
    const at = peers.indexOf(to);
    const others = [...peers.slice(at + 1), ...peers.slice(0, at)];
    const next = others.slice(0, 1);
    const nextManager = others.filter(({ isManager }) => isManager).slice(0, 1);
    const paths = [
      [MANAGER_PORT, "tcp", isFounder ? others : to.isManager ? next : []],
      [MANAGER_PORT + 1, "tcp", to.isManager ? nextManager : []],
      ...udpPorts.map((port) => [port, "udp", next] as const),
    ] as const;
    const found: Obstacle[] = [];
    for (const [port, protocol, sources] of paths)
      for (const from of sources) {
        const isClosed = protocol === "tcp" ? isBlocked : dropsDatagrams;
        if (!(await isClosed(from.host, to.host, { host, port }))) continue;
        const obstacle = closed(from.host, to.host, host, `${port}/${protocol}`);
        found.push({ ...obstacle, Remedy: `${obstacle.Remedy}. ${NAT_REMEDY}` });
        break;
      }
    return found;
  };
  return (await forEach(peers, signal, (to) => about(to.host.destination, examine(to)))).flat();
}
