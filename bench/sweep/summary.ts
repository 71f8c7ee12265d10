import { resultOf, type CaseResult } from "../report.ts";

const geometricMean = (values: readonly number[]): number =>
  Math.exp(values.reduce((sum, value) => sum + Math.log(value), 0) / values.length);

/** The geometric mean and the worst ratio of the cases that have a peer, in elapsed time and in CPU time. */
export function summaryOf(prefix: string, results: readonly CaseResult[]): readonly CaseResult[] {
  return ["", "/cpu"].flatMap((end) => {
    const cases = results.filter(
      (one) => one.ratio !== null && one.case.endsWith("/cpu") === (end !== ""),
    );
    const [worst] = cases.toSorted((a, b) => (a.ratio ?? 0) - (b.ratio ?? 0));
    if (!worst) return [];
    const mean = (key: "ours" | "peer" | "ratio"): readonly number[] => [
      geometricMean(cases.map((one) => one[key] ?? NaN)),
    ];
    const both = resultOf({ ...worst, ours: mean("ours"), peer: mean("peer") });
    const { ours: ratio } = resultOf({ ...worst, ours: mean("ratio"), peer: [] });
    return [
      { ...both, case: `${prefix}/mean${end}`, ratio },
      { ...worst, case: `${prefix}/worst${end}` },
    ];
  });
}
