import { humanDuration } from "../../lib/ago.ts";
import type { DataOperation } from "../api/data-types.ts";
import { stepText } from "./work-progress.ts";

/** What an operation that has not ended is doing, or waits for. */
export function operationText(
  { Phase, Step, Until, Attempts }: DataOperation,
  nowMs: number,
): string {
  const span = (ms: number): string => humanDuration(ms).toLowerCase();
  if (Phase === "waiting") {
    const leftMs = Date.parse(Until ?? "") - nowMs;
    return leftMs > 0
      ? `Attempt ${Attempts + 1} begins in ${span(leftMs)}`
      : "It waits for its turn";
  }
  if (!Step) return "It has just begun";
  const doing = stepText({ ...Step, Done: 0, Total: 0, Message: "" }) || Step.Step;
  return `${doing}, for ${span(nowMs - Date.parse(Step.Since))} now`;
}
