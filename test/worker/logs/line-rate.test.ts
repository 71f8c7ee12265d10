import assert from "node:assert/strict";
import * as fc from "fast-check";
import { LineRate, TASK_BYTES_PER_SECOND_MAX } from "../../../worker/logs/line-rate.ts";
import { SimClock } from "../../fakes/sim-clock.ts";

/** The guaranteed rate is ten megabytes per second. */
const PROMISED = 10e6;

describe("the rate of a task's log", () => {
  it("does not throttle a task that writes 10 MB/s in bursts", async () => {
    const clock = new SimClock();
    const rate = new LineRate(clock);
    for (let second = 0; second < 5; second++) {
      for (let line = 0; line < PROMISED / 100; line++) assert.equal(rate.pass(100), 0);
      await clock.advance(1_000);
    }
  });

  it("never exceeds its rate plus a one-second burst", async () => {
    const step = fc.record({ pauseMs: fc.nat(3_000), bytes: fc.nat(40_000_000) });
    await fc.assert(
      fc.property(fc.array(step, { maxLength: 30 }), async (steps) => {
        const clock = new SimClock();
        const rate = new LineRate(clock);
        const passed: { readonly at: number; readonly bytes: number }[] = [];
        for (const { pauseMs, bytes } of steps) {
          await clock.advance(pauseMs);
          passed.push({ at: clock.monotonic(), bytes });
          await clock.advance(Math.ceil(rate.pass(bytes)));
        }
        // Checks every interval from one line to just before a later one.
        for (const [i, first] of passed.entries()) {
          let bytes = 0;
          for (const { at, bytes: more } of passed.slice(i)) {
            const seconds = (at - first.at) / 1000;
            assert.ok(bytes <= TASK_BYTES_PER_SECOND_MAX * (seconds + 1) + 1, `${bytes} bytes`);
            bytes += more;
          }
        }
      }),
    );
  });
});
