/** Tells a user on how many machines a new port is opened, and where a firewall closes it. */
import {
  closesPort,
  isForOtherHosts,
  openingOf,
  portRanges,
} from "../../contract/host-firewall.ts";
import { groupBy } from "../../lib/group-by.ts";
import { nodeFits } from "../../model/constraint.ts";
import { protocolName } from "../../model/port-name.ts";
import { isLost } from "../../model/task-state.ts";
import { PublishMode, type Node, type PortConfig } from "../../proto/generated.ts";

const NODES_NAMED_MAX = 5;
/** Stands for a port that the managers or the engine have yet to choose. */
const CHOSEN_PORT = 32_767;

export interface PortNote {
  readonly text: string;
  /** Whether the firewall of any node closes the port. */
  readonly isClosed: boolean;
}

/** One note for the ports that are closed on the same nodes. Nodes that cannot read their firewall are not counted. */
export function openedPorts(
  ports: readonly PortConfig[],
  constraints: readonly string[],
  nodes: readonly Node[],
): readonly PortNote[] {
  const known = nodes.filter((node) => !isLost(node) && node.description?.networking?.firewall);
  const fitting = known.filter((node) => nodeFits(node, constraints));
  const judged = ports
    .filter(({ hostAddresses }) => isForOtherHosts(hostAddresses))
    .map((port) => {
      const isHostMode = port.publishMode === PublishMode.HOST;
      const all = isHostMode ? fitting : known;
      const [number, protocol] = [port.publishedPort || CHOSEN_PORT, protocolName(port.protocol)];
      const closed = all.filter(({ description }) => {
        const firewall = description?.networking?.firewall;
        return firewall && closesPort(firewall, number, protocol);
      });
      return { port, protocol, isHostMode, count: all.length, closed };
    });
  const alike = groupBy(
    judged.filter(({ count }) => count > 0),
    ({ port, protocol, isHostMode, closed }) =>
      [port.publishedPort === 0, protocol, isHostMode, ...closed.map(({ id }) => id)].join(),
  );
  return [...alike.values()].map((group) => {
    const { port, protocol, isHostMode, count, closed } = group[0]!;
    const numbers = group.map((one) => one.port.publishedPort || one.port.targetPort);
    const names = portRanges(numbers, protocol);
    const isChosen = port.publishedPort === 0;
    const subject = `${isChosen ? "the port that is chosen for" : "port"} ${names.join(", ")}`;
    const open = count - closed.length;
    const machines = `${count} machine${count === 1 ? "" : "s"}`;
    const upTo = isHostMode && open > 1 ? "up to " : "";
    if (closed.length === 0)
      return { text: `${subject} is opened on ${upTo}${machines}`, isClosed: false };
    const advice = adviceFor(closed, isChosen ? [`PORT/${protocol}`] : names);
    return {
      text: `${subject} is opened on ${upTo}${open} of ${machines}, because a firewall closes it. To open it, ${advice}`,
      isClosed: true,
    };
  });
}

function adviceFor(nodes: readonly Node[], ports: readonly string[]): string {
  const byFirewall = groupBy(nodes, (node) => node.description?.networking?.firewall?.name ?? "");
  const parts = [...byFirewall].map(([firewall, own]) => {
    const names = own.map(({ id, description }) => description?.hostname ?? id).toSorted();
    const more = names.length - NODES_NAMED_MAX;
    const named = names.slice(0, NODES_NAMED_MAX).join(", ");
    return `on ${named}${more > 0 ? ` and ${more} more` : ""}: ${openingOf(firewall, ports)}`;
  });
  return parts.join("; ");
}
