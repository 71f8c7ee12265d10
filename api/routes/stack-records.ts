/**
 * The records of stacks (what the swarm stores about each stack, such as its files and releases), and the request that
 * stores a deployment which a client has planned.
 */
import { WRITES_MAX } from "../../contract/api/stack-record-types.ts";
import { ownerOf } from "../../model/owner.ts";
import { make } from "../../proto/codec.ts";
import type { ListStacksResponse } from "../../proto/generated.ts";
import { hasRole } from "../access/person.ts";
import type { ApiRequest } from "../api-request.ts";
import { JsonObject } from "../json-object.ts";
import { badRequest } from "../request-error.ts";
import { json, list, type Handlers } from "../route.ts";
import { readServiceWrite } from "../stacks/writes.ts";
import { some } from "../translate/common.ts";
import { readStackSpec, stackRecordJson, stackSummaryJson } from "../translate/stack-record.ts";

/** The records that the caller may see; with a `name`, only that stack's. */
export function readRecords(request: ApiRequest, name = ""): Promise<ListStacksResponse> {
  const { consistency, person, call } = request;
  return request.control().listStacks({ name, label: person.label, consistency }, call);
}

export const stackRecordRoutes = {
  "GET /skep/v1/stacks": async (request) => {
    const { stacks } = await readRecords(request);
    const isOperator = hasRole(request.person, "operator");
    return list(stacks, (slice) => slice.map((one) => stackSummaryJson(one, isOperator)));
  },

  "GET /skep/v1/stacks/:name": async (request, { name }) => {
    const { stacks, handovers } = await readRecords(request, name);
    const spec = stacks[0]?.spec;
    const team = spec?.isCompose && request.person.label === "" ? ownerOf(spec) : "";
    return json({
      Record: stacks[0] && stackRecordJson(stacks[0]),
      Team: team || undefined,
      CanStore: true,
      Handovers: some(handovers),
    });
  },

  "POST /skep/v1/stacks/:name/commit": async (request, { name, body }) => {
    if (body.Writes.length > WRITES_MAX)
      throw badRequest(`Writes has more than ${WRITES_MAX} entries`, { reason: "too-large" });
    const bodies = request.body.list("Writes").map((one) => one.object("Spec"));
    const parts = [];
    for (const [at, write] of body.Writes.entries()) {
      // Other requests are served in between.
      await request.modules.clock.turn();
      const { Action } = write;
      if (Action === "") throw badRequest("each of Writes needs an Action");
      const spec = bodies[at] ?? new JsonObject({});
      parts.push(await readServiceWrite(request, { ...write, Action }, spec));
    }
    const wanted = make("UpdateStackRequest", {
      name,
      version: body.Version,
      spec: body.Record ? readStackSpec(body.Record) : null,
      writes: parts.map(({ write }) => write),
      isRelease: body.IsRelease,
      label: request.person.label,
    });
    const done = await request.control().updateStack(wanted, request.call);
    const Warnings = [...parts.flatMap(({ warnings }) => warnings), ...done.warnings];
    return json({ IDs: done.serviceIds, IsRecorded: done.isRecorded, Warnings });
  },
} satisfies Handlers;
