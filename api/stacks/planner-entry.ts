/** A thread of the planner (planner-threads.ts). It has no connection: it gets data, and returns data. */
import { parentPort } from "node:worker_threads";
import { ProblemsError } from "../../compose/problems.ts";
import { isSwarmError } from "../../lib/errors.ts";
import { PLANNER } from "./planner-calls.ts";
import type { PlannerCall, PlannerReply } from "./planner-threads.ts";

async function answer(call: PlannerCall): Promise<PlannerReply> {
  const { name, args } = call;
  const run =
    name === "readDeployment" ? (await import("./parsing-calls.ts")).PARSER[name] : PLANNER[name];
  try {
    return { result: Reflect.apply(run, undefined, args) };
  } catch (error) {
    if (error instanceof ProblemsError) return { problems: error.problems };
    // A bug ends the thread with its error.
    if (!isSwarmError(error)) throw error;
    return { refusal: { code: error.code, message: error.message, details: error.details } };
  }
}

parentPort?.on(
  "message",
  (call: PlannerCall) => void answer(call).then((reply) => parentPort?.postMessage(reply)),
);
