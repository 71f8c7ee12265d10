/** The routes of the HTTP API without a socket, whose I/O would leave virtual time. */
import assert from "node:assert/strict";
import { LOCAL } from "../../../api/access/person.ts";
import { ApiRequest, type Shared } from "../../../api/api-request.ts";
import { JsonObject } from "../../../api/json-object.ts";
import type { ApiModules } from "../../../api/modules.ts";
import { errorHeader, RequestError, toHttpError } from "../../../api/request-error.ts";
import { JsonText, type Reply } from "../../../api/route.ts";
import { findRoute } from "../../../api/router.ts";
import type { Api, Call } from "../../../client/api.ts";
import { refused } from "../../../client/transport/errors.ts";
import { ERROR_HEADER } from "../../../contract/api/extensions.ts";
import { isSwarmError } from "../../../lib/errors.ts";
import { silentLog } from "../../../lib/log.ts";
import { CLUSTER_ID } from "../../sim/cluster/world.ts";
import { FakeSwarmNode, INACTIVE } from "../../fakes/swarm-node.ts";
import type { SimManager } from "./manager.ts";
import { MANAGER } from "./node.ts";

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

/** The API as a user of the manager's socket has it, without streams. */
export function apiOf({ control, clock, leader }: SimManager, signal: AbortSignal): Api {
  const node = new FakeSwarmNode();
  const ids = { nodeId: MANAGER, clusterId: CLUSTER_ID };
  node.state = { ...INACTIVE, ...ids, state: "active", controlAvailable: true };
  const taskAccess = () => leader.serving?.taskAccess;
  const modules = {
    control: () => control,
    taskAccess,
    node,
    clock,
    log: silentLog,
  } as unknown as ApiModules;
  const request = async ({ method, path, query = {}, body = {} }: Call): Promise<unknown> => {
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
    const asked = new ApiRequest(received, modules, {} as Shared, signal);
    const reply = await route.handle(asked).catch(throwAsReceived);
    return bodyOf(reply as Reply);
  };
  return { request } as Api;
}
