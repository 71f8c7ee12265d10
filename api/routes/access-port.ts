/** The port on which all managers serve people and programs with tokens. */
import { sleep } from "../../lib/clock.ts";
import type { AccessPort } from "../../contract/api/access-types.ts";
import { ACCESS_PORT } from "../../contract/defaults.ts";
import { PORT_MAX } from "../../lib/host-port.ts";
import { make } from "../../proto/codec.ts";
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

async function describe(request: ApiRequest): Promise<AccessPort> {
  const { consistency, call } = request;
  const { setting, addresses, pin } = await request.control().getAccessPort({ consistency }, call);
  if (!setting) return describeClosed(request);
  const answers = await answersTo(setting.id, request);
  return {
    Port: setting.port,
    Names: some(setting.names),
    Certificate: some(setting.certificate),
    Pin: some(pin),
    Addresses: addresses,
    Managers: answers.map((answer) => {
      const own = answer.told?.report.accessPort;
      if (own?.settingId !== setting.id) return unconfirmed(answer);
      return { NodeID: answer.nodeId, Addr: own.addr, Error: some(own.failure) };
    }),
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
