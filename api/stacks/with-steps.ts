import type { StackWork } from "../../client/stack/steps.ts";
import type { Work } from "../../client/work.ts";
import type { StackStep, StackReport } from "../../contract/api/stack-types.ts";
import { nodeError } from "../request-error.ts";

/** Does work on a stack, and returns the reply: its result, its steps and its warnings. */
export async function withSteps<T>(
  work: Pick<Work, "api" | "clock" | "signal">,
  act: (work: StackWork) => Promise<T>,
): Promise<T & StackReport> {
  const Steps: StackStep[] = [];
  const warnings = new Set<string>();
  try {
    const result = await act({
      ...work,
      onStep: (step) => Steps.push(step),
      onWarning: (text) => warnings.add(text),
    });
    const Warnings = [...warnings];
    const report: StackReport = Steps.length > 0 ? { Steps, Warnings } : { Warnings };
    return { ...result, ...report };
  } catch (error) {
    throw nodeError(error);
  }
}
