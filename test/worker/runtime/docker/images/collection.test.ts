import assert from "node:assert/strict";
import { candidates } from "../../../../../worker/runtime/docker/images/collection.ts";

const MINUTE_MS = 60_000;

describe("images that may be removed", () => {
  const image = (id: string, usedAtMs: number) => ({ id, references: [`${id}:1`], usedAtMs });
  const at = (nowMs: number, unusedMs: number, needed: readonly string[] = []) =>
    candidates(
      [image("young", 5 * MINUTE_MS), image("old", 0)],
      new Set(needed),
      { unusedMs, diskPercent: 85 },
      nowMs,
    ).map(({ image: { id }, isExpired }) => `${id} ${isExpired ? "must" : "may"}`);

  it("are those unused for over ten minutes, least recently used first", () => {
    assert.deepEqual(at(9 * MINUTE_MS, 60 * MINUTE_MS), []);
    assert.deepEqual(at(10 * MINUTE_MS, 60 * MINUTE_MS), ["old may"]);
    assert.deepEqual(at(60 * MINUTE_MS, 60 * MINUTE_MS), ["old must", "young may"]);
  });

  it("exclude those used in the last ten minutes, however short the retention period", () => {
    assert.deepEqual(at(9 * MINUTE_MS, MINUTE_MS), []);
    assert.deepEqual(at(12 * MINUTE_MS, MINUTE_MS), ["old must"]);
  });

  it("exclude those that have a container", () => {
    assert.deepEqual(at(60 * MINUTE_MS, MINUTE_MS, ["old"]), ["young must"]);
  });
});
