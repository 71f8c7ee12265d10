import type { Autoscale, ExplainScaleResponse } from "../../proto/generated.ts";
import { autoscaleLabel } from "./autoscale.ts";
import { timeText, type Json } from "./common.ts";

/** What a service's load would change now, and has changed. */
export function scaleJson(
  setting: Autoscale | null,
  { replicas, planned, reason, steps }: ExplainScaleResponse,
): Json {
  return {
    Setting: autoscaleLabel(setting),
    Replicas: replicas,
    Planned: planned,
    Reason: reason,
    Steps: steps.map(({ atMs, before, after, reason: why }) => ({
      Time: timeText(atMs),
      Before: before,
      After: after,
      Reason: why,
    })),
  };
}
