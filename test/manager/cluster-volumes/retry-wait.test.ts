import assert from "node:assert/strict";
import { retryWaitMs } from "../../../manager/cluster-volumes/driver-calls.ts";

describe("the retry delay for driver calls", () => {
  it("doubles with each failure, up to ten minutes, or ten seconds for an unreachable driver", () => {
    const waits = (isAway: boolean) => [1, 2, 3, 8, 20].map((times) => retryWaitMs(times, isAway));
    assert.deepEqual(waits(false), [100, 200, 400, 12_800, 600_000]);
    assert.deepEqual(waits(true), [100, 200, 400, 10_000, 10_000]);
  });
});
