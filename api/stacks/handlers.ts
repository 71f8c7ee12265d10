import { readKeptFiles } from "../../client/stack/kept-files.ts";
import { removeStack } from "../../client/stack/remove.ts";
import type { StackWork } from "../../client/stack/steps.ts";
import { linked } from "../../lib/abort.ts";
import type { ApiRequest } from "../api-request.ts";
import { looseFlag } from "../query.ts";
import { json, param, type Reply } from "../route.ts";
import type { StackJob } from "./stack-thread.ts";
import { withSteps } from "./with-steps.ts";

/** Does work on a stack as the caller. */
async function run(request: ApiRequest, act: (work: StackWork) => Promise<object>): Promise<Reply> {
  request.control();
  // Node warns of many listeners on an ordinary signal.
  using link = linked(request.call.signal);
  const { signal } = link;
  const api = await request.loopback.apiAs(request.person, signal);
  return json(await withSteps({ api, clock: request.modules.clock, signal }, act));
}

/** Like {@link run}, for work on the Compose files in the body, which is done in another thread. */
async function runJob(request: ApiRequest, action: StackJob["action"]): Promise<Reply> {
  request.control();
  const job: StackJob = {
    action,
    name: param(request, "name"),
    body: request.body.source,
    wantsProblems: action === "plan" && looseFlag(request.query, "problems"),
  };
  const text = await request.loopback.stack(job, request.person, request.call.signal);
  return { kind: "text", text, headers: { "Content-Type": "application/json" } };
}

/** What deploying the stack in the body would change. With `?problems=true`, errors in its files are the answer instead. */
export function plan(request: ApiRequest): Promise<Reply> {
  return runJob(request, "plan");
}

/** Deploys the stack in the body, and does not wait for its tasks. */
export function deploy(request: ApiRequest): Promise<Reply> {
  return runJob(request, "deploy");
}

/** The Compose files that a stack was deployed from. */
export function files(request: ApiRequest): Promise<Reply> {
  return run(request, async ({ api }) => ({
    Files: await readKeptFiles(api, param(request, "name")),
  }));
}

/** Removes a stack. With `?detach=true`, no service waits for those that depend on it. */
export function remove(request: ApiRequest): Promise<Reply> {
  return run(request, async (work) => {
    await removeStack(work, param(request, "name"), request.query.get("detach") === "true");
    return {};
  });
}
