import type { LoadMeter } from "../dispatcher/options.ts";
import type { UsageHistory } from "./usage-history.ts";

/** Asks the nodes for the samples of both. A node measures only so many tasks, so those of `scaling` come first. */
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
