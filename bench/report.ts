/** Result of one case of a benchmark. */
export interface CaseResult {
  /** Stable name, `suite-part/variant`. */
  readonly case: string;
  readonly unit: string;
  readonly better: "lower" | "higher";
  /** Null when the case could not be measured; the log says why. */
  readonly ours: number | null;
  /** The peer system's value from the same run; null when there is none or it is not installed. */
  readonly peer: number | null;
  /** How many times better than the peer the result is. Values above 1 are better. */
  readonly ratio: number | null;
}

/** Result of a benchmark: the last line of `npm run bench -- NAME --json`. */
export interface Report {
  readonly name: string;
  readonly results: readonly CaseResult[];
}

/** Values of one case, one per round. Each is paired with the peer's value of the same index. */
export interface Rounds {
  readonly case: string;
  readonly unit: string;
  readonly better: "lower" | "higher";
  readonly ours: readonly number[];
  /** @default none */
  readonly peer?: readonly number[];
}

const DIGITS = 4;

/** The median, which for an even count is the mean of the two values in the middle; null without values. */
export function median(values: readonly number[]): number | null {
  const sorted = values.toSorted((a, b) => a - b);
  const middle = (sorted.length - 1) / 2;
  const [low, high] = [sorted[Math.floor(middle)], sorted[Math.ceil(middle)]];
  return low === undefined || high === undefined ? null : (low + high) / 2;
}

/** Like {@link median}, but with the geometric mean, so that neither system gains: 0.5 and 2 give 1. */
function medianRatio(ratios: readonly number[]): number | null {
  if (ratios.length % 2 === 1) return median(ratios);
  const logarithm = median(ratios.map(Math.log));
  return logarithm === null ? null : Math.exp(logarithm);
}

/** The value at or below which `percent` of the values are; null without values. */
export function percentile(values: readonly number[], percent: number): number | null {
  if (values.length === 0) return null;
  const sorted = values.toSorted((a, b) => a - b);
  const at = Math.ceil((percent / 100) * sorted.length) - 1;
  return sorted[Math.max(0, at)] ?? null;
}

function rounded(value: number | null): number | null {
  return value === null ? null : Number(value.toPrecision(DIGITS));
}

/** Medians of the rounds. The ratio is the median of the ratios per round, because the machine's load varies. */
export function resultOf({ ours, peer = [], better, ...rest }: Rounds): CaseResult {
  const ratios = ours.flatMap((value, i) => {
    const other = peer[i];
    if (other === undefined || value === 0 || other === 0) return [];
    return [better === "higher" ? value / other : other / value];
  });
  return {
    case: rest.case,
    unit: rest.unit,
    better,
    ours: rounded(median(ours)),
    peer: rounded(median(peer)),
    ratio: rounded(medianRatio(ratios)),
  };
}

const countsFailures = (name: string): boolean => name.endsWith("/failed");

/** The cases that count failed requests, and have some. */
export function failedCases(results: readonly CaseResult[]): readonly CaseResult[] {
  return results.filter((one) => countsFailures(one.case) && one.ours !== 0);
}

type Runs = readonly (readonly CaseResult[])[];

/** Combines runs of a suite with as many of another build. Failures are added up, because a median would hide them. */
export function compared(ours: Runs, theirs: Runs): readonly CaseResult[] {
  const valuesOf = (runs: Runs, name: string): readonly number[] => {
    const values = runs.flatMap((run) => run.find((one) => one.case === name)?.ours ?? []);
    if (values.length < runs.length) return [];
    return countsFailures(name) ? [values.reduce((sum, value) => sum + value)] : values;
  };
  return (ours[0] ?? []).map((one) =>
    resultOf({ ...one, ours: valuesOf(ours, one.case), peer: valuesOf(theirs, one.case) }),
  );
}

/** {@link compared} with several builds. Each case has the peer against which its ratio is lowest. */
export function comparedWithBest(ours: Runs, others: readonly Runs[]): readonly CaseResult[] {
  const isLower = (one: CaseResult, than: CaseResult): boolean =>
    (one.ratio ?? Infinity) < (than.ratio ?? Infinity);
  return others
    .map((theirs) => compared(ours, theirs))
    .reduce((best, next) =>
      best.map((one, at) => {
        const other = next[at];
        return other && isLower(other, one) ? other : one;
      }),
    );
}

/** Formats the results as a human-readable table. */
export function toTable(results: readonly CaseResult[]): string {
  const head = ["case", "ours", "peer", "ratio", "unit", "better"];
  const rows = results.map((result) => [
    result.case,
    result.ours?.toString() ?? "-",
    result.peer?.toString() ?? "-",
    result.ratio?.toFixed(2) ?? "-",
    result.unit,
    result.better,
  ]);
  const lines = [head, ...rows];
  const widths = head.map((_, i) => Math.max(...lines.map((line) => line[i]?.length ?? 0)));
  return lines
    .map((line) =>
      line
        .map((cell, i) => cell.padEnd(widths[i] ?? 0))
        .join("  ")
        .trimEnd(),
    )
    .join("\n");
}
