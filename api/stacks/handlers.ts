import { deployStack } from "../../client/stack/deploy.ts";
import { readKeptFiles } from "../../client/stack/kept-files.ts";
import { planStack } from "../../client/stack/plan.ts";
import { removeStack } from "../../client/stack/remove.ts";
import type { StackStep, StackWork } from "../../client/stack/steps.ts";
import type { Stack } from "../../compose/load.ts";
import { ProblemsError, problemText, type Problem } from "../../compose/problems.ts";
import { linked } from "../../lib/abort.ts";
import type { FileProblem } from "../../lib/docker-api/skep-types.ts";
import type { ApiRequest } from "../api-request.ts";
import { looseFlag } from "../query.ts";
import { nodeError } from "../request-error.ts";
import { json, param, type Reply } from "../route.ts";
import { readOptions, readStack } from "./read-stack.ts";

/** Does work on a stack as the caller. The reply has its result, its steps and its warnings. */
async function run(request: ApiRequest, act: (work: StackWork) => Promise<object>): Promise<Reply> {
  request.control();
  // Node warns of many listeners on an ordinary signal.
  using link = linked(request.call.signal);
  const { signal } = link;
  const Steps: StackStep[] = [];
  const Warnings: string[] = [];
  try {
    const result = await act({
      api: await request.loopback.apiAs(request.person, signal),
      clock: request.modules.clock,
      signal,
      onStep: (step) => Steps.push(step),
      onWarning: (text) => Warnings.push(text),
    });
    return json({ ...result, ...(Steps.length > 0 && { Steps }), Warnings });
  } catch (error) {
    throw nodeError(error);
  }
}

function stackOf(request: ApiRequest, { onWarning }: StackWork): Stack {
  const stack = readStack(param(request, "name"), request.body);
  for (const warning of stack.warnings) onWarning(problemText(warning));
  return stack;
}

function problemJson({ at, message }: Problem): FileProblem {
  return { File: at.file, Line: at.line, Column: at.column, Message: message };
}

/** What deploying the stack in the body would change. With `?problems=true`, errors in its files are the answer instead. */
export function plan(request: ApiRequest): Promise<Reply> {
  return run(request, async (work) => {
    try {
      return await planStack(work, stackOf(request, work), readOptions(request.body));
    } catch (error) {
      if (!(error instanceof ProblemsError) || !looseFlag(request.query, "problems")) throw error;
      return { Problems: error.problems.map(problemJson) };
    }
  });
}

/** Deploys the stack in the body, and does not wait for its tasks. */
export function deploy(request: ApiRequest): Promise<Reply> {
  return run(request, async (work) => ({
    Services: await deployStack(work, stackOf(request, work), readOptions(request.body)),
  }));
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
