/** The routes of the HTTP API without a socket, whose I/O would leave virtual time. */
import assert from "node:assert/strict";
import { Duplex, PassThrough } from "node:stream";
import { LOCAL } from "../../../api/access/person.ts";
import { ApiRequest, type Shared } from "../../../api/api-request.ts";
import { Examiner } from "../../../api/health/examiner.ts";
import { JsonObject } from "../../../api/json-object.ts";
import { JsonText, JsonTexts } from "../../../api/json-texts.ts";
import type { ApiModules } from "../../../api/modules.ts";
import { errorHeader, RequestError, toHttpError } from "../../../api/request-error.ts";
import type { Reply, Takeover } from "../../../api/route.ts";
import { findRoute } from "../../../api/router.ts";
import { PARSER } from "../../../api/stacks/parsing-calls.ts";
import { PLANNER } from "../../../api/stacks/planner-calls.ts";
import type { Planner } from "../../../api/stacks/planner-threads.ts";
import type { Api, Call } from "../../../client/api.ts";
import { refused } from "../../../client/transport/errors.ts";
import { ERROR_HEADER } from "../../../contract/api/extensions.ts";
import { linked } from "../../../lib/abort.ts";
import { isSwarmError } from "../../../lib/errors.ts";
import { silentLog } from "../../../lib/log.ts";
import { CLUSTER_ID } from "../../sim/cluster/world.ts";
import { FakeSwarmNode, INACTIVE } from "../../fakes/swarm-node.ts";
import type { SimManager } from "./manager.ts";
import { MANAGER } from "./node.ts";

/** A thread would leave virtual time too. */
const planner: Planner = {
  call: async (name, args) =>
    Reflect.apply({ ...PLANNER, ...PARSER }[name], undefined, args) as never,
  hold: () => new DisposableStack(),
};

async function bodyOf(reply: Reply): Promise<unknown> {
  if (reply.kind === "json") return JSON.parse(JSON.stringify(reply.value));
  if (reply.kind !== "list") return undefined;
  const items: unknown[] = [];
  for await (const slice of reply.slices) items.push(...slice);
  return items.map((one) => JSON.parse(one instanceof JsonText ? one.text : JSON.stringify(one)));
}

function throwAsReceived(error: unknown): never {
  if (!(error instanceof RequestError) && !isSwarmError(error)) throw error;
  const { status, message } = toHttpError(error);
  throw refused(status, JSON.stringify({ message }), errorHeader(error)[ERROR_HEADER]);
}

/** The two ends of a connection. Closing one closes the other, once that has read what was sent. */
function socketPair(): readonly [Duplex, Duplex] {
  const [up, down] = [new PassThrough(), new PassThrough()];
  const end = (from: PassThrough, to: PassThrough): Duplex => {
    const socket = new Duplex({
      read: () => {},
      write: (chunk, _, done) => (to.write(chunk), done()),
      destroy: (error, done) => (to.end(), done(error)),
    });
    from.on("data", (chunk) => socket.push(chunk)).on("end", () => socket.push(null));
    return socket;
  };
  return [end(down, up), end(up, down)];
}

function modulesOf(manager: SimManager): ApiModules {
  const { control, clock, random, leader } = manager;
  const node = new FakeSwarmNode();
  node.askManagers = async () => manager.answers();
  const ids = { nodeId: MANAGER, clusterId: CLUSTER_ID };
  node.state = { ...INACTIVE, ...ids, state: "active", controlAvailable: true };
  const taskAccess = () => leader.serving?.taskAccess;
  // The simulation has no root certificate that could be shown.
  const getCluster: typeof control.getCluster = async (request, call) => {
    const { cluster } = await control.getCluster(request, call);
    return { cluster: cluster && { ...cluster, rootCa: null } };
  };
  return {
    control: () => ({ ...control, getCluster }),
    taskAccess,
    node,
    clock,
    random,
    log: silentLog,
  } as unknown as ApiModules;
}

export function examinerOf(manager: SimManager): Examiner {
  const modules = modulesOf(manager);
  return new Examiner(
    manager.clock,
    (received, signal) => new ApiRequest(received, modules, {} as Shared, signal),
  );
}

/** The API as a user of the manager's socket has it, without streams of events and logs. */
export function apiOf(manager: SimManager, signal: AbortSignal): Api {
  const { lane } = manager;
  // The texts never expire, so an outdated one would be seen.
  const texts = new JsonTexts({ after: () => () => {} });
  const modules = modulesOf(manager);
  const handle = async (
    { method, path, query = {}, body = {} }: Call,
    until: AbortSignal,
  ): Promise<unknown> => {
    signal.throwIfAborted();
    const verb = `${method} ${path}`;
    const route = findRoute(method, path);
    assert.ok(route, verb);
    const given = Object.entries(query).filter(([, value]) => value !== undefined);
    const received = {
      version: undefined,
      params: route.params,
      query: new URLSearchParams(
        given.map(([key, value]): [string, string] => [key, String(value)]),
      ),
      headers: { "user-agent": "swarm" },
      body: JsonObject.parse(JSON.stringify(body)),
      verb,
      person: LOCAL,
    };
    return route
      .handle(new ApiRequest(received, modules, { planner, texts } as Shared, until))
      .catch(throwAsReceived);
  };
  const request = async (call: Call): Promise<unknown> =>
    bodyOf((await handle(call, signal)) as Reply);
  const upgrade = async (call: Call): Promise<Duplex> => {
    const link = linked(signal);
    const takeover = (await handle(call, link.signal)) as Takeover;
    const [near, far] = socketPair();
    far.once("close", () => link.abort());
    takeover
      .run(far, link.signal)
      .catch((error: unknown) => link.signal.aborted || lane.guard(Promise.reject(error)))
      .finally(() => (far.destroy(), link[Symbol.dispose]()));
    return near;
  };
  const endpoint = { kind: "unix", url: "unix:///simulated.sock" };
  return { endpoint, request, upgrade } as Api;
}
