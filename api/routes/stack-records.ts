/** The records of stacks, and the request that stores a deployment as a whole. */
import { WRITES_MAX, type StackWrite } from "../../contract/api/stack-record-types.ts";
import { OWN_ROUTES } from "../../contract/routes/table.ts";
import { ownerOf } from "../../model/owner.ts";
import { isJob } from "../../model/workload.ts";
import type { ListStacksResponse, StackWrite as Write } from "../../proto/generated.ts";
import { checkPart } from "../access/scope.ts";
import { ApiRequest } from "../api-request.ts";
import { JsonObject } from "../json-object.ts";
import { badRequest } from "../request-error.ts";
import type { Decoded } from "../route-input.ts";
import { json, type Handlers } from "../route.ts";
import { some } from "../translate/common.ts";
import { readStackSpec, stackRecordJson, stackSummaryJson } from "../translate/stack-record.ts";
import { findService, readCreate, readUpdate } from "./services.ts";

const ROUTES = {
  create: "POST /services/create",
  update: "POST /services/:id/update",
  remove: "DELETE /services/:id",
} as const;

/** The records that the caller may see; with a `name`, only that stack's. */
export function readRecords(request: ApiRequest, name = ""): Promise<ListStacksResponse> {
  const { consistency, person, call } = request;
  return request.control().listStacks({ name, label: person.label, consistency }, call);
}

/** The request that would make this write by itself, so that it gets exactly the same checks. */
async function partOf(
  request: ApiRequest,
  { Action, ID, Version, RegistryAuth, Revision, Retry }: Decoded<StackWrite>,
  body: JsonObject,
): Promise<ApiRequest> {
  const query = new URLSearchParams({ version: String(Version), retry: String(Retry) });
  if (Action === "update" && Revision > 0) {
    const { spec } = await findService(request, ID);
    query.set("rollback", String(Revision));
    query.set("skipRun", String(spec !== null && isJob(spec)));
  }
  const { version, verb, person, modules, call } = request;
  const headers = { "x-registry-auth": RegistryAuth };
  const received = { version, params: { id: ID }, query, headers, body, verb, person };
  return new ApiRequest(received, modules, request, call.signal);
}

async function readWrite(
  request: ApiRequest,
  given: Decoded<StackWrite>,
  body: JsonObject,
): Promise<{ readonly write: Write; readonly warnings: readonly string[] }> {
  const { Action, Version } = given;
  if (Action === "") throw badRequest("each of Writes needs an Action");
  const part = await partOf(request, given, body);
  await checkPart(part, OWN_ROUTES[ROUTES[Action]].right);
  if (Action === "create") {
    const { message: create, warnings } = await readCreate(part);
    return { write: { write: "create", create }, warnings };
  }
  if (Action === "update") {
    const { message: update, warnings } = await readUpdate(part);
    return { write: { write: "update", update }, warnings };
  }
  const { id } = await findService(part, part.params["id"] ?? "");
  return { write: { write: "remove", remove: { id, version: { index: Version } } }, warnings: [] };
}

export const stackRecordRoutes = {
  "GET /skep/v1/stacks": async (request) =>
    json((await readRecords(request)).stacks.map(stackSummaryJson)),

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
      parts.push(await readWrite(request, write, bodies[at] ?? new JsonObject({})));
    }
    const wanted = {
      name,
      version: body.Version,
      spec: body.Record ? readStackSpec(body.Record) : null,
      writes: parts.map(({ write }) => write),
      isRelease: body.IsRelease,
      label: request.person.label,
    };
    const done = await request.control().updateStack(wanted, request.call);
    const Warnings = [...parts.flatMap(({ warnings }) => warnings), ...done.warnings];
    return json({ IDs: done.serviceIds, IsRecorded: done.isRecorded, Warnings });
  },
} satisfies Handlers;
