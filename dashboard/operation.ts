import type { Call } from "../client/api.ts";
import { linesOf } from "../client/transport/lines.ts";
import { sentText, stepText } from "../contract/views/work-progress.ts";
import { SwarmError, unavailable } from "../lib/errors.ts";
import type { ActionWork } from "./actions/action.ts";
import { chunksOf, ENDED, fetchCall } from "./api.ts";
import type { OperationLine } from "./server/calls.ts";

/** Steps that say where the data is now. They stay in the dialog. */
const RESULTS = ["kept", "replaced", "recovered"];

/** Runs an operation, and shows its steps until it ends. `onBegun` is called with each step, since one proves that it runs. */
export async function followOperation(
  call: Call,
  { onStep, onWarning, signal }: ActionWork,
  onBegun: () => void,
): Promise<void> {
  for await (const text of linesOf(chunksOf(await fetchCall(call, signal)))) {
    const { Progress, Warning, Error: error, Done } = JSON.parse(text) as OperationLine;
    if (Done) return;
    if (error !== undefined) throw new SwarmError("aborted", error);
    if (Progress) onBegun();
    if (Warning !== undefined) onWarning(Warning);
    if (Progress && RESULTS.includes(Progress.Step)) onWarning(stepText(Progress));
    else if (Progress) onStep(stepText(Progress) + sentText(Progress));
  }
  throw unavailable(ENDED);
}
