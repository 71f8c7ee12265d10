/** Compares the states that managers have reported. Changes nothing. */
import { quorumOf } from "../lib/quorum.ts";
import type { ReportResponse } from "../proto/generated.ts";

type Report = Pick<ReportResponse, "applied" | "digests" | "isOutvoted">;

/** How one manager's state relates to that of the others. */
export type Agreement =
  /** No other manager has a digest for a state version that this one has, so they cannot be compared. */
  | "unknown"
  | "same"
  /** A majority agrees on another state. */
  | "outvoted"
  /** It differs from some manager, and no majority shows which is right. */
  | "differs";

/** Whether two managers had the same state at the latest version that both have applied; undefined if that is not known. */
function areSame(a: Report, b: Report): boolean | undefined {
  const version = Math.min(a.applied, b.applied);
  const [first, second] = [a, b].map(({ digests }) =>
    digests.find(({ sinceVersion }) => sinceVersion <= version),
  );
  return first && second && first.digest === second.digest;
}

/** What a manager has answered, if anything. */
export interface Answer {
  readonly isLearner: boolean;
  readonly told: { readonly report: Report } | null;
}

/** @param answers one for each manager, including `answer` */
export function agreementAmong(answer: Answer, answers: readonly Answer[]): Agreement {
  const own = answer.told?.report;
  if (!own) return "unknown";
  // Trust the manager's own flag: the digests that showed the difference are dropped as the other managers advance.
  if (own.isOutvoted) return "outvoted";
  const voters = answers.filter(({ isLearner }) => !isLearner);
  const all = voters.flatMap(({ told }) => told?.report ?? []);
  const hasMajority = (one: Report): boolean =>
    all.filter((other) => areSame(one, other)).length >= quorumOf(voters.length);
  const others = all.filter((other) => other !== own);
  const differing = others.filter((other) => areSame(own, other) === false);
  if (differing.length === 0)
    return others.some((other) => areSame(own, other)) ? "same" : "unknown";
  if (hasMajority(own)) return "same";
  return differing.some(hasMajority) ? "outvoted" : "differs";
}
