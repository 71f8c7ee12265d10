import type { Finding, FindingEffect, Problem, Subject } from "../api/skep-types.ts";
import { groupBy } from "../../lib/group-by.ts";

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

/** The findings that concern each object, by its ID, in their order. Those about the whole swarm have an empty one. */
export function findingsBySubject(
  findings: readonly Finding[],
): ReadonlyMap<string, readonly Finding[]> {
  const pairs = findings.flatMap((finding) =>
    [...new Set(subjectsOf(finding).map(({ ID }) => ID))].map((id) => ({ id, finding })),
  );
  const groups = [...groupBy(pairs, ({ id }) => id)];
  return new Map(groups.map(([id, own]) => [id, own.map(({ finding }) => finding)]));
}

/** `findings` and what was folded into them, as the effects of another. */
export function effectsOf(findings: readonly Finding[]): readonly FindingEffect[] {
  return findings.flatMap(({ Code, Level, Subject: subject, Cause, Effects = [] }) => [
    { Code, Level, Subject: subject, Cause },
    ...Effects,
  ]);
}

/**
 * Leaves a finding with one "Next" step. Its evidence often quotes an error that has a next step of its own. That step
 * is relabelled "First", or dropped if it is `swarm doctor` or equals the finding's.
 */
export function withOneNext(finding: Finding): Finding {
  const { Evidence, Next } = finding;
  if (Next === "") return finding;
  const text = Evidence.replaceAll(/\. Next: (.*?)(?=$|\. |\))/g, (_, step: string) =>
    step === "swarm doctor" || step === Next ? "" : `. First: ${step}`,
  );
  return { ...finding, Evidence: text };
}
