import assert from "node:assert/strict";
import { timeAsId, Timeline } from "../../lib/timeline.ts";

const START = 1_700_000_000_000;
const HOUR = 3_600_000;

/** A timeline of `hours` hours, read every minute, whose clock is set by `stepMs` after each hour. */
function stepped(hours: number, stepMs: number) {
  const timeline = new Timeline({ nowMs: START, monotonicMs: 0 });
  const wallAt = (ms: number): number => START + ms + Math.floor(ms / HOUR) * stepMs;
  for (let ms = 0; ms <= hours * HOUR; ms += 60_000)
    timeline.observe({ nowMs: wallAt(ms), monotonicMs: ms });
  return { timeline, wallAt, nowMs: wallAt(hours * HOUR) };
}

describe("a timeline", () => {
  it("computes the age of a stored time after clock steps in either direction", () => {
    for (const stepMs of [0, 5_000, -5_000, 9_000 * HOUR, -9_000 * HOUR]) {
      const { timeline, wallAt, nowMs } = stepped(3, stepMs);
      const [first, second] = [wallAt(HOUR / 2), wallAt(2.5 * HOUR)];
      assert.equal(nowMs - timeline.at(first), 2.5 * HOUR);
      assert.equal(nowMs - timeline.at(START - HOUR), 4 * HOUR);
      assert.equal(timeline.between(first, second), 2 * HOUR);
    }
  });

  it("treats a time from a clock that was ahead as the start of the timeline", () => {
    const { timeline } = stepped(1, 0);
    assert.equal(timeline.at(START + 5 * HOUR), START);
    assert.equal(timeline.between(START + 5 * HOUR, START + 7 * HOUR), 2 * HOUR);
  });

  it("starts no deadline before the start of the timeline", () => {
    const { timeline } = stepped(1, 0);
    assert.equal(timeline.deadline(START - 5 * HOUR, HOUR), START + HOUR);
    assert.equal(timeline.deadline(START + 7, HOUR), START + HOUR + 7);
  });

  it("treats a time from before the remembered steps as old", () => {
    const { timeline, wallAt, nowMs } = stepped(100, -9_000 * HOUR);
    assert.ok(nowMs - timeline.at(wallAt(HOUR / 2)) >= 64 * HOUR);
  });
});

describe("a time as an id", () => {
  it("differs from the previous id, and follows the clock again if that id was ahead", () => {
    const ids = [START - 1, START, START + 1, START + HOUR].map((id) => timeAsId(id, START));
    assert.deepEqual(ids, [START, START + 1, START + 2, START]);
  });
});
