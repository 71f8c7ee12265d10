import assert from "node:assert/strict";
import { systemClock } from "../../lib/clock.ts";
import { closedLoop } from "../../bench/load.ts";
import {
  median,
  percentile,
  resultOf,
  toTable,
  compared,
  comparedWithBest,
  failedCases,
} from "../../bench/report.ts";

describe("a benchmark's report", () => {
  it("reports the median of the rounds", () => {
    assert.equal(median([9, 1, 5]), 5);
    assert.equal(median([]), null);
    assert.equal(percentile([1, 2, 3, 4], 99), 4);
  });

  it("gives a ratio above 1 when Skep is ahead, whether higher or lower is better", () => {
    const shape = { case: "c", unit: "x" };
    const more = resultOf({ ...shape, better: "higher", ours: [20], peer: [10] });
    const less = resultOf({ ...shape, better: "lower", ours: [10], peer: [20] });
    assert.equal(more.ratio, 2);
    assert.equal(less.ratio, 2);
  });

  it("compares each round with the peer's matching round", () => {
    const rounds = { ours: [100, 10, 60], peer: [50, 5, 30] };
    const result = resultOf({ case: "c", unit: "x", better: "higher", ...rounds });
    assert.deepEqual([result.ours, result.peer, result.ratio], [60, 30, 2]);
  });

  it("favours neither system in an even number of rounds", () => {
    const result = resultOf({ case: "c", unit: "x", better: "lower", ours: [1, 4], peer: [2, 2] });
    assert.deepEqual([result.ours, result.peer, result.ratio], [2.5, 2, 1]);
  });

  it("compares each case with the build that is best in it", () => {
    const runs = (values: Record<string, number>) => [
      Object.entries(values).map(([name, value]) =>
        resultOf({ case: name, unit: "s", better: "lower", ours: [value] }),
      ),
    ];
    const others = [runs({ a: 5, b: 20 }), runs({ a: 8, b: 9, c: 30 })];
    assert.deepEqual(
      comparedWithBest(runs({ a: 10, b: 10, c: 10, d: 10 }), others).map(({ ratio }) => ratio),
      [0.5, 0.9, 3, null],
    );
  });

  it("reports null when a peer is not installed", () => {
    const result = resultOf({ case: "c", unit: "x", better: "lower", ours: [1.23456] });
    assert.deepEqual(result, {
      case: "c",
      unit: "x",
      better: "lower",
      ours: 1.235,
      peer: null,
      ratio: null,
    });
    assert.match(toTable([result]), /^c\s+1\.235\s+-\s+-\s+x\s+lower$/m);
  });
});

describe("a closed loop", () => {
  it("keeps the configured number of operations in flight", async () => {
    let running = 0;
    let most = 0;
    let now = 0;
    const clock = { ...systemClock, monotonic: () => now++ };
    const load = await closedLoop({ inFlight: 3, ms: 30 }, clock, async () => {
      most = Math.max(most, ++running);
      await new Promise((resolve) => setImmediate(resolve));
      running--;
    });
    assert.equal(most, 3);
    assert.ok(load.rate > 0 && load.p50 <= load.p99);
  });
});

describe("a comparison with another commit", () => {
  const run = (ms: number, failed: number) =>
    Object.entries({ write: ms, "write/failed": failed }).map(([name, value]) =>
      resultOf({ case: name, unit: "", better: "lower", ours: [value] }),
    );

  it("pairs the rounds, and does not hide a round with failures", () => {
    const results = compared([run(1, 0), run(2, 3), run(9, 0)], [run(4, 0), run(6, 0), run(9, 0)]);
    assert.deepEqual(
      results.map(({ ours, peer, ratio }) => [ours, peer, ratio]),
      [
        [2, 6, 3],
        [3, 0, null],
      ],
    );
    assert.deepEqual(failedCases(results), [results[1]]);
    assert.deepEqual(failedCases(run(1, 0)), []);
  });
});
