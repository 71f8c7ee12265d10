import { GateReportVerdict, type GateReport } from "../../proto/generated.ts";

/**
 * The result of a gate: a command or metric check that an update must pass to continue. `reason` is phrased to follow
 * "because"; empty when the gate is open.
 */
export type GateResult = Pick<GateReport, "verdict" | "reason">;

export const OPEN: GateResult = { verdict: GateReportVerdict.OPEN, reason: "" };

/** The release must not continue. */
export function closed(reason: string): GateResult {
  return { verdict: GateReportVerdict.CLOSED, reason };
}

/** The gate is undecided, and will be checked again. */
export function unknown(reason: string): GateResult {
  return { verdict: GateReportVerdict.UNKNOWN, reason };
}
