import { Timeline } from "../../lib/timeline.ts";

/** The timeline of a leader that has led since the epoch, with a clock that never made a step. */
export function timelineAt(nowMs: number): Timeline {
  const timeline = new Timeline({ nowMs: 0, monotonicMs: 0 });
  timeline.observe({ nowMs, monotonicMs: nowMs });
  return timeline;
}
