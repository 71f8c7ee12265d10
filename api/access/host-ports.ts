/**
 * Checks new published ports against the programs on the nodes. A port in ingress mode takes over the clients of any
 * program that listens on it, on every node. In host mode, publishing such a port fails instead.
 */
import { groupBy } from "../../lib/group-by.ts";
import { isSameData } from "../../lib/same-data.ts";
import { make } from "../../proto/codec.ts";
import {
  PublishMode,
  ReadConsistency,
  type PortConfig,
  type ServiceSpec,
} from "../../proto/generated.ts";
import { portName } from "../../model/port-name.ts";
import type { ApiRequest } from "../api-request.ts";
import { forbidden } from "../request-error.ts";
import { openedPorts } from "./opened-ports.ts";

/**
 * SSH's port counts as used in ingress and host mode, whatever the nodes report: a node that joins later or reports no
 * ports needs it too.
 */
const SSH_PORT = "22/tcp";
const WARNINGS_MAX = 10;

const nameOf = ({ protocol, publishedPort: port }: PortConfig): string =>
  portName({ protocol, port });

function isSamePort(a: PortConfig, b: PortConfig): boolean {
  return (
    a.protocol === b.protocol &&
    a.publishMode === b.publishMode &&
    isSameData(a.hostAddresses, b.hostAddresses)
  );
}

/**
 * Checks whether the published ports that `spec` adds to `stored` conflict with programs on the nodes: returns warnings
 * for an admin, and throws 403 for other users. It also warns of added ports that a node's firewall closes. With
 * `namesOpenPorts`, it also reports on how many nodes each of the other added ports is opened.
 */
export async function checkHostPorts(
  request: ApiRequest,
  spec: ServiceSpec | null,
  stored: ServiceSpec | null,
  namesOpenPorts: boolean = false,
): Promise<readonly string[]> {
  const had = groupBy(stored?.endpoint?.ports ?? [], ({ publishedPort }) => publishedPort);
  const added = (spec?.endpoint?.ports ?? []).filter(
    (port) => !had.get(port.publishedPort)?.some((old) => isSamePort(old, port)),
  );
  if (added.length === 0) return [];
  const inIngress = new Set(
    added.filter((port) => port.publishMode === PublishMode.INGRESS).map(nameOf),
  );
  const uses = new Map<string, string>();
  if (added.some((port) => nameOf(port) === SSH_PORT)) uses.set(SSH_PORT, "SSH");
  const all = make("ListNodesRequest", { consistency: ReadConsistency.LOCAL });
  const { nodes } = await request.control().listNodes(all, request.call);
  for (const { description } of nodes)
    for (const name of description?.hostPorts ?? [])
      if (inIngress.has(name) && !uses.has(name))
        uses.set(name, `a program on node ${description?.hostname}`);
  const texts = [...uses]
    .slice(0, WARNINGS_MAX)
    .map(
      ([name, user]) =>
        `port ${name} is used by ${user}, whose clients would reach the service instead`,
    );
  if (texts.length > 0 && request.person.role !== "admin")
    throw forbidden(`${texts[0]}: publish another port, or ask an admin`);
  const notes = openedPorts(added, spec?.task?.placement?.constraints ?? [], nodes)
    .filter(({ isClosed }) => isClosed || namesOpenPorts)
    .slice(0, WARNINGS_MAX);
  return [
    ...texts.map((text) => `${text}. If you do not want that, publish another port`),
    ...notes.map(({ text }) => text),
  ];
}
