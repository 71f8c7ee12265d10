/** Finds the published ports that answer only because 0.6.0 bypasses the host's firewall. Such nodes cannot report that. */
import { send, type Requests } from "../api.ts";
import { listTasks } from "../calls/tasks.ts";
import type { Port } from "../../contract/api/base-types.ts";
import type { Node } from "../../contract/api/types.ts";
import { installAdvice, PACKAGE_MANAGERS } from "../../contract/host-advice.ts";
import {
  FIREWALL_SCRIPT,
  isForOtherHosts,
  mayClosePort,
  openingOf,
  parseFirewall,
  portRanges,
} from "../../contract/host-firewall.ts";
import { nodeName } from "../../contract/views/swarm.ts";
import { failedPrecondition } from "../../lib/errors.ts";
import { groupBy } from "../../lib/group-by.ts";
import type { Host } from "./host.ts";
import { about } from "./until.ts";

/**
 * A node with the nft table `skep` routes ingress-mode ports in the kernel. On a node with the table `skep-input`,
 * published ports already obey the host's firewall.
 */
const HAS_OVERLAYS = /^table ip skep \{/m;
const OBEYS = /^table ip skep-input \{/m;

/** Prints the host's package manager if `tc` is missing, which not every distribution installs together with `ip`. */
const TC_SCRIPT = `command -v tc >/dev/null || { printf 'lacks tc '; for one in ${PACKAGE_MANAGERS.join(" ")}; do [ ! -e /usr/bin/$one ] || printf '%s ' $one; done; echo; }`;

/** What worker/network/kernel/firewall/input-plan.ts needs of the kernel. IPv6 counts only where it is on. */
const FEATURE_TEST = `tc qdisc add dev lo clsact
tc filter add dev lo egress protocol all u32 match u32 0 0 indev lo action mirred ingress redirect dev lo
copy() { nft "add table $1 trial; add chain $1 trial copy; add rule $1 trial copy dup to $2 device lo"; }
copy ip 127.0.0.1
[ "$1" != 0 ] || copy ip6 ::1`;

/** Prints the first error of the feature test, which has its own network namespace. A node without nftables changes no rules. */
const FEATURE_TEST_SCRIPT = `if unshare -n nft add table ip trial 2>/dev/null; then
  error=$(unshare -n sh -ec '${FEATURE_TEST}' sh "$(cat /proc/sys/net/ipv6/conf/all/disable_ipv6 2>/dev/null)" 2>&1) || echo "trial fails: $error" | head -n 1
fi`;

export interface NodeHost {
  readonly node: Node;
  readonly host: Pick<Host, "run">;
}

interface ServicePort extends Port {
  readonly service: string;
}

/**
 * One line for each node whose firewall may close ports, with the command that opens them.
 * @throws SwarmError `failed-precondition` if a node could not serve its ports at all after the upgrade
 */
export async function portsToBeClosed(
  manager: Requests,
  nodes: readonly NodeHost[],
): Promise<readonly string[]> {
  const services = await send(manager, "GET /services");
  const names = new Map(services.map(({ ID, Spec }) => [ID, Spec.Name ?? ID]));
  const ingress = services.flatMap(({ ID, Endpoint }) =>
    (Endpoint?.Ports ?? [])
      .filter(({ PublishMode }) => PublishMode !== "host")
      .map((port) => ({ ...port, service: names.get(ID) ?? ID })),
  );
  const hasHostMode = services.some(({ Spec }) =>
    Spec.EndpointSpec?.Ports?.some(({ PublishMode }) => PublishMode === "host"),
  );
  const tasks = hasHostMode ? await listTasks(manager, { "desired-state": ["running"] }) : [];
  const tasksOn = groupBy(tasks, ({ NodeID }) => NodeID);
  const lines: string[] = [];
  for (const { node, host } of nodes) {
    const own = (tasksOn.get(node.ID) ?? []).flatMap(({ ServiceID = "", Status }) =>
      (Status.PortStatus?.Ports ?? [])
        .filter(({ PublishMode }) => PublishMode === "host")
        .map((port) => ({ ...port, service: names.get(ServiceID) ?? ServiceID })),
    );
    if (ingress.length + own.length === 0) continue;
    const name = nodeName(node);
    const listing = await about(
      name,
      host.run(`${TC_SCRIPT}; ${FEATURE_TEST_SCRIPT}; ${FIREWALL_SCRIPT}`),
    );
    const ports = [...(HAS_OVERLAYS.test(listing) ? ingress : []), ...own];
    if (ports.length === 0 || OBEYS.test(listing)) continue;
    const [, packageManager] = /^lacks tc (\S*)/.exec(listing) ?? [];
    if (packageManager !== undefined)
      throw failedPrecondition(
        `${name} needs the program tc for its published ports, so nothing was changed. Next, on ${name}: ${installAdvice(packageManager, ["tc"])}`,
      );
    const [, error] = /^trial fails: (.*)/m.exec(listing) ?? [];
    if (error !== undefined)
      throw failedPrecondition(
        `the kernel of ${name} cannot serve published ports after the upgrade (${error}), so nothing was changed. Next, on ${name}: modprobe -a nft_dup_ipv4 nft_dup_ipv6 sch_ingress cls_u32 act_mirred, and install the modules that it does not find`,
      );
    lines.push(...closedOn(name, listing, ports));
  }
  return lines;
}

function closedOn(node: string, listing: string, ports: readonly ServicePort[]): readonly string[] {
  const firewall = parseFirewall(listing);
  const closed = ports.filter(
    ({ PublishedPort = 0, Protocol = "tcp", HostAddresses = [] }) =>
      isForOtherHosts(HostAddresses) && mayClosePort(firewall, PublishedPort, Protocol),
  );
  const alike = groupBy(closed, ({ service, Protocol = "tcp" }) => `${service} ${Protocol}`);
  return [...alike.values()].map((own) => {
    const { service, Protocol = "tcp" } = own[0]!;
    const numbers = own.map(({ PublishedPort = 0 }) => PublishedPort);
    const ranges = portRanges(numbers, Protocol);
    return `${node}: ${ranges.join(", ")} of service ${service} may be closed. To keep it open: ${openingOf(firewall.name, ranges)}`;
  });
}
