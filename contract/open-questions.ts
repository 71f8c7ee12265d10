import { failedPrecondition, type SwarmError } from "../lib/errors.ts";
import type { StackQuestion } from "./api/stack-types.ts";

/** The refusal of a deployment whose questions nobody is there to answer. */
export function openQuestions(stack: string, questions: readonly StackQuestion[]): SwarmError {
  const lines = new Set(questions.map(({ Text, Advice }) => `${Text} ${Advice}`));
  return failedPrecondition([`stack ${stack} was not deployed:`, ...lines].join("\n  "), {
    details: { reason: "open-questions" },
  });
}
