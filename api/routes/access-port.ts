/** The port on which all managers serve people and programs with tokens. */
import { sleep } from "../../lib/clock.ts";
import { deadline } from "../../lib/deadline.ts";
import type { AccessPort } from "../../lib/docker-api/access-types.ts";
import { PORT_MAX } from "../../lib/host-port.ts";
import { make } from "../../proto/codec.ts";
import type { ApiRequest } from "../api-request.ts";
import { badRequest } from "../request-error.ts";
import { empty, json, type Handlers } from "../route.ts";
import type { ManagerAnswer } from "../swarm-node.ts";
import { some } from "../translate/common.ts";

/** Docker's port for its API with TLS. */
const DEFAULT_PORT = 2376;
/** How long managers that answer get to apply the setting. */
const APPLY_MS = 5_000;
/** The same for closing, whose response may have to pass the port before its connections end. */
const CLOSE_MS = 1_000;
const POLL_MS = 50;

/** Asks the managers until those that answer have applied the setting `id`; undefined = the port is closed. */
async function answersTo(
  id: string | undefined,
  { modules }: ApiRequest,
  signal: AbortSignal,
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

async function describe(request: ApiRequest): Promise<AccessPort> {
  const { consistency, call } = request;
  const { setting, addresses, pin } = await request.control().getAccessPort({ consistency }, call);
  if (!setting) return { Addresses: [], Managers: [] };
  const answers = await answersTo(setting.id, request, call.signal);
  return {
    Port: setting.port,
    Names: some(setting.names),
    Certificate: some(setting.certificate),
    Pin: some(pin),
    Addresses: addresses,
    Managers: answers.map(({ nodeId: NodeID, failure, told }) => {
      const own = told?.report.accessPort;
      if (own?.settingId === setting.id)
        return { NodeID, Addr: own.addr, Error: some(own.failure) };
      return {
        NodeID,
        Error: told ? "it has not received the setting yet" : `it does not answer: ${failure}`,
      };
    }),
  };
}

export const accessPortRoutes = {
  "GET /skep/v1/access-port": async (request) => json(await describe(request)),

  "POST /skep/v1/access-port": async (request, { body }) => {
    const { Port, Names: names, Certificate: certificate, Key: key } = body;
    if (Port < 0 || Port > PORT_MAX) throw badRequest(`a port is between 1 and ${PORT_MAX}`);
    const setting = make("AccessPort", { port: Port || DEFAULT_PORT, names, certificate, key });
    await request.control().setAccessPort({ setting }, request.call);
    return json(await describe(request));
  },

  "DELETE /skep/v1/access-port": async (request) => {
    await request.control().setAccessPort({ setting: null }, request.call);
    using limit = deadline(request.modules.clock, CLOSE_MS, request.call.signal);
    // A manager that is late closes the port when it receives the change.
    await answersTo(undefined, request, limit.signal).catch(() => {});
    return empty();
  },
} satisfies Handlers;
