import type * as Skep from "../../contract/api/skep-types.ts";
import type { Autoscale, ExplainScaleResponse } from "../../proto/generated.ts";
import { AUTOSCALE } from "../../contract/options/autoscale.ts";
import { timeText } from "./common.ts";

/** How the autoscaler would scale a service now, and its past steps. */
export function scaleJson(
  setting: Autoscale | null,
  { replicas, planned, reason, steps }: ExplainScaleResponse,
): Skep.LoadScaling {
  return {
    Setting: setting ? AUTOSCALE.format(setting) : "",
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
