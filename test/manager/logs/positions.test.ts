import assert from "node:assert/strict";
import { LogPositions, TASKS_MAX } from "../../../manager/logs/positions.ts";
import { make } from "../../../proto/codec.ts";
import type { LogMessage } from "../../../proto/generated.ts";

const line = (taskId: string, fraction = "5"): LogMessage =>
  make("LogMessage", {
    context: make("LogContext", { taskId }),
    timestamp: `2026-01-02T03:04:05.${fraction}Z`,
  });

describe("log read positions", () => {
  it("are kept only for the most recent tasks", () => {
    const positions = new LogPositions();
    for (let i = 0; i < TASKS_MAX + 5; i++) assert.ok(positions.take(line(`t${i}`)));
    const resumed = positions.resume();
    assert.equal(resumed.length, TASKS_MAX);
    assert.equal(resumed[0]?.taskId, "t5");
    assert.equal(positions.take(line("t5")), false);
    // Showing a line twice is better than losing it.
    assert.equal(positions.take(line("t4")), true);
  });

  it("skip repeated lines of the last millisecond, in any order", () => {
    const positions = new LogPositions();
    const read = ["500000003", "500000001", "500000004"];
    for (const fraction of read) assert.ok(positions.take(line("t", fraction)));
    for (let round = 0; round < 2; round++) {
      assert.deepEqual(
        positions.resume().map(({ sinceMs }) => sinceMs),
        [Date.parse("2026-01-02T03:04:05.5Z")],
      );
      // The reader began with the last lines only, and never got the first of these.
      const again = ["500000000", ...read, "500000005"].map((fraction) => line("t", fraction));
      const fresh = again.filter((each) => positions.take(each));
      assert.deepEqual(fresh, round === 0 ? again.slice(-1) : []);
    }
    assert.ok(positions.take(line("t", "6")));
  });

  it("are not recorded for lines without a timestamp", () => {
    const positions = new LogPositions();
    assert.ok(positions.take(make("LogMessage")));
    assert.deepEqual(positions.resume(), []);
    assert.ok(positions.take(make("LogMessage")));
  });
});
