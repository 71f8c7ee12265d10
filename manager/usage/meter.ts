import type { LoadMeter } from "../dispatcher/options.ts";
import type { UsageHistory } from "./usage-history.ts";

/** Requests samples for autoscaling and the history. Nodes measure a limited number of tasks; `scaling` goes first. */
export function withHistory(scaling: LoadMeter, history: UsageHistory): LoadMeter {
  return {
    get isMeasuring() {
      return scaling.isMeasuring;
    },
    exchange(nodeId, measured) {
      const asked = scaling.exchange(nodeId, measured);
      const more = history.exchange(nodeId, measured.samples);
      if (more.length === 0) return asked;
      return { ...asked, measuredTaskIds: [...new Set([...asked.measuredTaskIds, ...more])] };
    },
  };
}
