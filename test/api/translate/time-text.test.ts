import assert from "node:assert/strict";
import * as fc from "fast-check";
import { timeText } from "../../../api/translate/common.ts";

describe("a time in a reply", () => {
  it("is that of toISOString without trailing zeros", async () => {
    const round = fc.tuple(
      fc.integer({ min: -1e6, max: 1e6 }),
      fc.constantFrom(0.5, 10, 100, 1_000, 86_400_000),
    );
    const times = fc.oneof(
      fc.integer({ min: -8e15, max: 8e15 }),
      round.map(([count, unit]) => count * unit),
    );
    await fc.assert(
      fc.property(times, (ms) => {
        fc.pre(ms !== 0);
        assert.equal(timeText(ms), new Date(ms).toISOString().replace(/\.?0*Z$/, "Z"));
      }),
      { numRuns: 2_000 },
    );
  });
});
