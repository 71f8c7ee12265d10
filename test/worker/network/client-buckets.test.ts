import assert from "node:assert/strict";
import { assignBuckets, bucketOf, BUCKETS } from "../../../worker/network/client-buckets.ts";

const tasksOf = (count: number): readonly string[] =>
  Array.from({ length: count }, (_, at) => `task${at}`);
const assigned = (tasks: readonly string[]): readonly string[] => assignBuckets(tasks, (id) => id);

describe("the buckets of client addresses", () => {
  it("match those that the kernel computes", () => {
    // As `jhash ip saddr mod 512 seed 0x5357` puts them into a set.
    const known = { "127.0.0.1": 0xb8, "127.1.2.3": 0x16a, "127.200.13.77": 0x1ff };
    for (const [address, bucket] of Object.entries(known)) {
      assert.equal(bucketOf(address), bucket);
      assert.equal(bucketOf(`::ffff:${address}`), bucket);
    }
    for (const address of ["2001:db8::1", "fe80::1%eth0", ""])
      assert.ok(bucketOf(address) >= 0 && bucketOf(address) < BUCKETS);
  });

  it("map to the same tasks on every node, regardless of task order", () => {
    const tasks = tasksOf(5);
    assert.deepEqual(assigned(tasks.toReversed()), assigned(tasks));
    assert.deepEqual(assigned([]), []);
  });

  it("move only from a removed task or to a new one", () => {
    for (const count of [1, 2, 7, 30]) {
      const few = assigned(tasksOf(count));
      const more = assigned(tasksOf(count + 1));
      const moved = more.filter((task, bucket) => task !== few[bucket]);
      assert.deepEqual(new Set(moved), new Set([`task${count}`]));
      assert.equal(moved.length, more.filter((task) => task === `task${count}`).length);
    }
  });

  it("are distributed about evenly, weighted by each task's number of turns", () => {
    for (const count of [2, 3, 10, 40]) {
      const buckets = assigned(tasksOf(count));
      assert.equal(new Set(buckets).size, count, "each task has some");
      const first = buckets.filter((task) => task === "task0").length;
      assert.ok(Math.abs(first - BUCKETS / count) < 3 * Math.sqrt(BUCKETS / count), `${first}`);
    }
    const turns = assigned(["new", ...Array.from({ length: 9 }, () => "old")]);
    const share = turns.filter((task) => task === "new").length / BUCKETS;
    assert.ok(share > 0.05 && share < 0.15, `${share}`);
  });
});
