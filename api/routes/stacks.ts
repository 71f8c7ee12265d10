/** The client library does this work, as the caller. It is loaded on demand, because it would slow down every start. */
import type { StackWork } from "../../client/stack/steps.ts";
import { linked } from "../../lib/abort.ts";
import type { StackReport } from "../../contract/api/stack-types.ts";
import type { ApiRequest } from "../api-request.ts";
import { json, type Handlers, type Reply } from "../route.ts";
import { rollBackStack } from "../stacks/roll-back.ts";
import type { StackJob } from "../stacks/stack-thread.ts";
import { withSteps } from "../stacks/with-steps.ts";

async function run<T>(
  request: ApiRequest,
  act: (work: StackWork) => Promise<T>,
): Promise<Reply<T & StackReport>> {
  request.control();
  // Node warns of many listeners on an ordinary signal.
  using link = linked(request.call.signal);
  const { signal } = link;
  const api = await request.loopback.apiAs(request.person, signal);
  return json(await withSteps({ api, clock: request.modules.clock, signal }, act));
}

/** Work on Compose files is done in another thread. */
async function runJob(request: ApiRequest, job: StackJob): Promise<Reply<never>> {
  request.control();
  const text = await request.loopback.stack(job, request.person, request.call.signal);
  return { kind: "text", text, headers: { "Content-Type": "application/json" } };
}

export const stackRoutes = {
  "POST /skep/v1/stacks/:name/plan": (request, { name, body, query }) =>
    runJob(request, { action: "plan", name, body, wantsProblems: query.problems }),

  "POST /skep/v1/stacks/:name": (request, { name, body }) =>
    runJob(request, { action: "deploy", name, body, wantsProblems: false }),

  "POST /skep/v1/stacks/:name/rollback": async (request, { name, body }) =>
    json(await rollBackStack(request, name, body)),

  "GET /skep/v1/stacks/:name/files": async (request, { name }) => {
    const { readKeptStack } = await import("../../manager/stacks/planner/read-kept.ts");
    return run(request, ({ api }) => readKeptStack(api, name));
  },
} satisfies Handlers;
