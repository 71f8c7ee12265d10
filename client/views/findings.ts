import type { Finding, Problem, Subject } from "../../contract/api/skep-types.ts";

const RANKS: Readonly<Record<Problem["Level"], number>> = {
  broken: 0,
  warning: 1,
  note: 2,
  mended: 3,
};

/** Sorts the most severe first. */
export function byLevel(a: Pick<Problem, "Level">, b: Pick<Problem, "Level">): number {
  return RANKS[a.Level] - RANKS[b.Level];
}

/** What a finding is about, and what the findings that were folded into it are about. */
export function subjectsOf({ Subject: subject, Effects = [] }: Finding): readonly Subject[] {
  return [subject, ...Effects.map((effect) => effect.Subject)];
}
