import type { LoadMeter } from "../dispatcher/options.ts";
import type { UsageHistory } from "./usage-history.ts";

/**
 * Combines the requests for usage samples of autoscaling (`scaling`) and of the usage history. A node measures a
 * limited number of tasks, so those for autoscaling are listed first.
 */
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
