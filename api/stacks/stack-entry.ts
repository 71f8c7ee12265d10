/** The thread that plans or deploys one stack (stack-thread.ts). */
import { setMaxListeners } from "node:events";
import type { Duplex } from "node:stream";
import { MessageChannel, parentPort, workerData, type MessagePort } from "node:worker_threads";
import type { Api, Call } from "../../client/api.ts";
import { deployStack } from "../../manager/stacks/planner/deploy.ts";
import { planStack } from "../../manager/stacks/planner/plan.ts";
import type { StackWork } from "../../client/stack/steps.ts";
import { apiOver } from "../../client/transport/open-api.ts";
import { describePlaceholders } from "../../compose/placeholder.ts";
import { ProblemsError, problemText, type Problem } from "../../compose/problems.ts";
import { systemClock } from "../../lib/clock.ts";
import type {
  FileProblem,
  DeployedStack,
  StackPlan,
  StackProblems,
} from "../../contract/api/stack-types.ts";
import { Limit } from "../../lib/limit.ts";
import { portStream } from "../../contract/port-stream.ts";
import { OWN_API } from "../loopback.ts";
import { RequestError } from "../request-error.ts";
import { readEdit } from "./read-edit.ts";
import { readOptions } from "./read-stack.ts";
import type { FromStackThread, StackJob } from "./stack-thread.ts";
import { withSteps } from "./with-steps.ts";

/** Larger bodies are sent one at a time, because the main thread would process several without yielding. */
const SMALL_BODY_CHARS_MAX = 32 << 10;

function post(message: FromStackThread, ...moved: (MessagePort | ArrayBuffer)[]): void {
  parentPort?.postMessage(message, moved);
}

function connect(): Duplex {
  const { port1, port2 } = new MessageChannel();
  post({ kind: "connect", port: port2 }, port2);
  return portStream(port1);
}

function openApi(signal: AbortSignal): Api {
  const api = apiOver({ endpoint: OWN_API, certificates: undefined, connect }, signal);
  const large = new Limit(1);
  const request = <T>(call: Call): Promise<T> =>
    JSON.stringify(call.body ?? null).length > SMALL_BODY_CHARS_MAX
      ? large.run(() => api.request<T>(call), signal)
      : api.request<T>(call);
  return { ...api, request };
}

function problemJson({ at, message }: Problem): FileProblem {
  return {
    File: describePlaceholders(at.file),
    Line: at.line,
    Column: at.column,
    Message: describePlaceholders(message),
  };
}

async function act(
  job: StackJob,
  work: StackWork,
): Promise<StackPlan | Pick<DeployedStack, "Services"> | Pick<StackProblems, "Problems">> {
  const { body } = job;
  try {
    const { stack, edit } = await readEdit(work.api, job.name, body);
    post({ kind: "read" });
    for (const warning of stack.warnings)
      work.onWarning(describePlaceholders(problemText(warning)));
    if (job.action === "plan") return await planStack(work, stack, readOptions(body, edit));
    return { Services: await deployStack(work, stack, readOptions(body, edit)) };
  } catch (error) {
    if (!(error instanceof ProblemsError) || !job.wantsProblems) throw error;
    return { Problems: error.problems.map(problemJson) };
  }
}

async function main(job: StackJob): Promise<void> {
  // The main thread cancels a job by ending this thread.
  const { signal } = new AbortController();
  setMaxListeners(0, signal);
  try {
    const own = { api: openApi(signal), clock: systemClock, signal };
    const reply = await withSteps(own, (work) => act(job, work));
    const json = new TextEncoder().encode(`${JSON.stringify(reply)}\n`);
    post({ kind: "done", json }, json.buffer as ArrayBuffer);
  } catch (error) {
    if (!(error instanceof RequestError)) throw error;
    const { status, message, details } = error;
    post({
      kind: "refused",
      status,
      message: describePlaceholders(message),
      code: details["code"] ?? "",
    });
  }
}

// A failure ends the thread with an error.
void main(workerData as StackJob);
