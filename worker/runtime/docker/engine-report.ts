/** The JSON lines with which the engine reports a pull, a load or an import. */

export interface ReportLine {
  readonly errorDetail?: { readonly message?: string };
  /** Deprecated since API 1.48. */
  readonly error?: string;
  readonly stream?: string;
  /** The layer. */
  readonly id?: string;
  readonly status?: string;
  readonly progressDetail?: { readonly current?: number };
}

export function linesOf(report: string): readonly ReportLine[] {
  const lines = report.split("\n").filter((line) => line.trim() !== "");
  return lines.map((line) => JSON.parse(line) as ReportLine);
}

/** The first error in `lines`; empty if there is none. */
export function errorIn(lines: readonly ReportLine[]): string {
  const failed = lines.find(({ errorDetail, error }) => errorDetail || error);
  if (!failed) return "";
  return failed.errorDetail?.message || failed.error || "the engine gave no reason";
}
