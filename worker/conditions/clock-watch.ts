import { CLOCK_SKEW_MS_MAX, skewText } from "../../contract/node-conditions.ts";
import type { ClockOffset, SwarmTime } from "../../proto/generated.ts";
import type { Observation } from "./damper.ts";

/**
 * A skew is reported only after this many heartbeats have shown it. After the leader's clock jumps, the time that it
 * reports for the majority of nodes is outdated for fewer heartbeats than this.
 */
const HEARTBEATS_MIN = 4;

/** A skew is cleared below this value, so that one near the limit does not flap. */
const RECOVERED_MS = 0.8 * CLOCK_SKEW_MS_MAX;

export interface RoundTrip {
  /** By the node's wall clock. */
  readonly sentAtMs: number;
  /** By its monotonic clock. */
  readonly tookMs: number;
}

function detailOf(aheadMs: number, { agreeing, clocks }: SwarmTime): string {
  const text = `it is ${skewText(aheadMs)}`;
  return 2 * agreeing > clocks
    ? `${text}, compared with ${agreeing} of ${clocks} nodes`
    : `${text}, but no majority of the ${clocks} nodes agrees on the time, so check the others too`;
}

/**
 * Compares the node's clock with that of most nodes, during one session. The leader has read its clock at some moment
 * of the round trip, so a stall of either process makes a measurement less exact, but never wrong. Pure.
 */
export class ClockWatch {
  /** The last measurement, for the leader. */
  offset: ClockOffset | null = null;
  #skewed = 0;

  /** Returns the clock's problems; undefined if this heartbeat is inconclusive. */
  measure(
    time: SwarmTime | null,
    { sentAtMs, tookMs }: RoundTrip,
  ): readonly Observation[] | undefined {
    if (!time) return [];
    const errorMs = Math.ceil(tookMs / 2);
    this.offset = { aheadMs: Math.round(sentAtMs + errorMs - time.leaderMs), errorMs };
    const aheadMs = this.offset.aheadMs - time.majorityAheadMs;
    if (Math.abs(aheadMs) + errorMs < RECOVERED_MS) {
      this.#skewed = 0;
      return [];
    }
    if (Math.abs(aheadMs) - errorMs <= CLOCK_SKEW_MS_MAX || ++this.#skewed < HEARTBEATS_MIN)
      return undefined;
    return [{ reason: "clock-skew", detail: detailOf(aheadMs, time) }];
  }
}
