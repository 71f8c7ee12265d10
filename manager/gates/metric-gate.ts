import { isSwarmError, messageOf } from "../../lib/errors.ts";
import { MetricGateComparison, type MetricGate } from "../../proto/generated.ts";
import { askMetric, type MetricModules } from "../metric/ask-metric.ts";
import { closed, OPEN, unknown, type GateResult } from "./gate-result.ts";

const COMPARISONS: Readonly<
  Record<MetricGateComparison, readonly [string, (value: number, limit: number) => boolean]>
> = {
  [MetricGateComparison.LESS]: ["<", (value, limit) => value < limit],
  [MetricGateComparison.AT_MOST]: ["<=", (value, limit) => value <= limit],
  [MetricGateComparison.GREATER]: [">", (value, limit) => value > limit],
  [MetricGateComparison.AT_LEAST]: [">=", (value, limit) => value >= limit],
};

export async function judgeMetric(
  { url, comparison, limit }: MetricGate,
  modules: MetricModules,
  signal: AbortSignal,
): Promise<GateResult> {
  try {
    const value = await askMetric(url, modules, signal);
    const [sign, holds] = COMPARISONS[comparison];
    if (holds(value, limit)) return OPEN;
    return closed(`its gate's metric is ${value}, not ${sign} ${limit}`);
  } catch (error) {
    if (signal.aborted || !isSwarmError(error)) throw error;
    return unknown(`its gate's metric is unknown: ${messageOf(error)}`);
  }
}
