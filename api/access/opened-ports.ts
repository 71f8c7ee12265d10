/** Tells a user on how many machines a new port is opened, and where a firewall closes it. */
import {
  closesPort,
  isForOtherHosts,
  mayClosePort,
  portRanges,
} from "../../contract/host-firewall.ts";
import { groupBy } from "../../lib/group-by.ts";
import { openingAdvice } from "../../model/closed-ports.ts";
import { nodeFits } from "../../model/constraint.ts";
import { protocolName } from "../../model/port-name.ts";
import { isLost } from "../../model/task-state.ts";
import { PublishMode, type Node, type PortConfig } from "../../proto/generated.ts";

/** Stands for a port that the managers or the engine have yet to choose. */
const CHOSEN_PORT = 32_767;

export interface PortNote {
  readonly text: string;
  /** Whether the firewall of any node closes the port. */
  readonly isClosed: boolean;
}

/** One note for the ports that are closed on the same nodes. A node that cannot read its firewall may close any port; if none can, there is nothing to tell. */
export function openedPorts(
  ports: readonly PortConfig[],
  constraints: readonly string[],
  nodes: readonly Node[],
): readonly PortNote[] {
  const present = nodes.filter((node) => !isLost(node));
  if (!present.some(({ description }) => description?.networking?.firewall)) return [];
  const fitting = present.filter((node) => nodeFits(node, constraints));
  const judged = ports
    .filter(({ hostAddresses }) => isForOtherHosts(hostAddresses))
    .map((port) => {
      const isHostMode = port.publishMode === PublishMode.HOST;
      const all = isHostMode ? fitting : present;
      const [number, protocol] = [port.publishedPort || CHOSEN_PORT, protocolName(port.protocol)];
      const closed = all.filter(({ description }) => {
        const firewall = description?.networking?.firewall;
        return firewall && closesPort(firewall, number, protocol);
      });
      const unsure = all.filter(({ description }) => {
        const firewall = description?.networking?.firewall;
        return !firewall || mayClosePort(firewall, number, protocol);
      });
      const maybeClosed = unsure.length - closed.length;
      return { port, protocol, isHostMode, count: all.length, closed, maybeClosed };
    });
  const alike = groupBy(
    judged.filter(({ count }) => count > 0),
    ({ port, protocol, isHostMode, closed, maybeClosed }) =>
      [
        port.publishedPort === 0,
        protocol,
        isHostMode,
        maybeClosed,
        ...closed.map(({ id }) => id),
      ].join(),
  );
  return [...alike.values()].map((group) => {
    const { port, protocol, isHostMode, count, closed, maybeClosed } = group[0]!;
    const numbers = group.map((one) => one.port.publishedPort || one.port.targetPort);
    const names = portRanges(numbers, protocol);
    const isChosen = port.publishedPort === 0;
    const subject = `${isChosen ? "the port that is chosen for" : "port"} ${names.join(", ")}`;
    const open = count - closed.length;
    const machines = `${count} machine${count === 1 ? "" : "s"}`;
    const upTo = maybeClosed > 0 || (isHostMode && open > 1) ? "up to " : "";
    const doubt = maybeClosed > 0 ? ` (a firewall may close it on ${maybeClosed})` : "";
    if (closed.length === 0)
      return { text: `${subject} is opened on ${upTo}${machines}${doubt}`, isClosed: false };
    const advice = openingAdvice(closed, isChosen ? [`PORT/${protocol}`] : names);
    const lookUp = isChosen
      ? `find PORT with "swarm service ${isHostMode ? "ps SERVICE" : "ls"}", then `
      : "";
    return {
      text: `${subject} is opened on ${upTo}${open} of ${machines}${doubt}, because a firewall closes it. To open it, ${lookUp}${advice}`,
      isClosed: true,
    };
  });
}
