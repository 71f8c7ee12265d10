/** The port on which all managers serve people and programs with tokens. */
import { sleep } from "../../lib/clock.ts";
import type { AccessPort } from "../../contract/api/access-types.ts";
import { ACCESS_PORT } from "../../contract/defaults.ts";
import { closesPort, isForOtherHosts } from "../../contract/host-firewall.ts";
import { groupBy } from "../../lib/group-by.ts";
import { PORT_MAX, splitHostPort } from "../../lib/host-port.ts";
import { openingAdvice } from "../../model/closed-ports.ts";
import { make } from "../../proto/codec.ts";
import { ReadConsistency } from "../../proto/generated.ts";
import type { ApiRequest } from "../api-request.ts";
import { badRequest } from "../request-error.ts";
import { json, type Handlers } from "../route.ts";
import type { ManagerAnswer } from "../swarm-node.ts";
import { some } from "../translate/common.ts";

/** How long managers that answer get to apply the setting. */
const APPLY_MS = 5_000;
const POLL_MS = 50;

/** Asks the managers until those that answer have applied the setting `id`; undefined = the port is closed. */
async function answersTo(
  id: string | undefined,
  { modules, call: { signal } }: ApiRequest,
): Promise<readonly ManagerAnswer[]> {
  const { clock, node } = modules;
  const endMs = clock.monotonic() + APPLY_MS;
  for (;;) {
    const answers = await node.askManagers(signal);
    const isApplied = answers.every(
      ({ told }) => !told || told.report.accessPort?.settingId === id,
    );
    if (isApplied || clock.monotonic() >= endMs) return answers;
    await sleep(clock, POLL_MS, signal);
  }
}

/** A manager that is cut off keeps its port open until it receives the change. */
async function describeClosed(request: ApiRequest): Promise<AccessPort> {
  const answers = await answersTo(undefined, request);
  return {
    Addresses: [],
    Managers: answers.filter(({ told }) => !told || told.report.accessPort).map(unconfirmed),
  };
}

function unconfirmed({ nodeId, told, failure }: ManagerAnswer): AccessPort["Managers"][number] {
  return {
    NodeID: nodeId,
    Error: told ? "it has not received the setting yet" : `it does not answer: ${failure}`,
  };
}

/** One warning for each port, because managers that share a machine serve different ones. */
async function firewallWarnings(
  managers: AccessPort["Managers"],
  request: ApiRequest,
): Promise<readonly string[]> {
  const all = make("ListNodesRequest", { consistency: ReadConsistency.LOCAL });
  const { nodes } = await request.control().listNodes(all, request.call);
  const closed = managers.flatMap(({ NodeID, Addr }) => {
    const node = nodes.find(({ id }) => id === NodeID);
    const firewall = node?.description?.networking?.firewall;
    if (!Addr || !node || !firewall) return [];
    const { host, port } = splitHostPort(Addr);
    return port && isForOtherHosts([host]) && closesPort(firewall, port, "tcp")
      ? [{ node, name: `${port}/tcp` }]
      : [];
  });
  return [...groupBy(closed, ({ name }) => name)].map(([name, group]) => {
    const advice = openingAdvice(
      group.map(({ node }) => node),
      [name],
    );
    return `a firewall closes the access port ${name}, so logins may time out. To open it, ${advice}`;
  });
}

async function describe(request: ApiRequest): Promise<AccessPort> {
  const { consistency, call } = request;
  const { setting, addresses, pin } = await request.control().getAccessPort({ consistency }, call);
  if (!setting) return describeClosed(request);
  const answers = await answersTo(setting.id, request);
  const managers = answers.map((answer) => {
    const own = answer.told?.report.accessPort;
    if (own?.settingId !== setting.id) return unconfirmed(answer);
    return { NodeID: answer.nodeId, Addr: own.addr, Error: some(own.failure) };
  });
  return {
    Port: setting.port,
    Names: some(setting.names),
    Certificate: some(setting.certificate),
    Pin: some(pin),
    Addresses: addresses,
    Managers: managers,
    Warnings: some(await firewallWarnings(managers, request)),
  };
}

export const accessPortRoutes = {
  "GET /skep/v1/access-port": async (request) => json(await describe(request)),

  "POST /skep/v1/access-port": async (request, { body }) => {
    const { Port, Names: names, Certificate: certificate, Key: key } = body;
    if (Port < 0 || Port > PORT_MAX) throw badRequest(`a port is between 1 and ${PORT_MAX}`);
    const setting = make("AccessPort", { port: Port || ACCESS_PORT, names, certificate, key });
    await request.control().setAccessPort({ setting }, request.call);
    return json(await describe(request));
  },

  "DELETE /skep/v1/access-port": async (request) => {
    await request.control().setAccessPort({ setting: null }, request.call);
    return json(await describeClosed(request));
  },
} satisfies Handlers;
