import assert from "node:assert/strict";
import { setImmediate } from "node:timers/promises";
import { cancelled } from "../../lib/abort.ts";
import { BoundedQueue } from "../../lib/bounded-queue.ts";
import { isSwarmError } from "../../lib/errors.ts";

const { signal } = new AbortController();
const queueOf = (sizeMax: number): BoundedQueue<number> =>
  new BoundedQueue(sizeMax, (item) => item);

describe("bounded queue", () => {
  it("returns items in order, up to the requested count, and then the end", async () => {
    const queue = queueOf(100);
    for (const item of [1, 2, 3]) assert.equal(queue.put(item, signal), null);
    queue.end();
    queue.add(4);
    assert.deepEqual(await queue.take(signal, 2), [1, 2]);
    assert.deepEqual(await queue.take(signal), [3]);
    assert.equal(await queue.take(signal), null);
  });

  it("blocks writers while it is full, and releases them when it ends", async () => {
    const queue = queueOf(10);
    let waiting = 2;
    const puts = [6, 6].map((item) => queue.put(item, signal));
    assert.equal(puts[0], null);
    void puts[1]?.then(() => waiting--);
    void queue.put(6, signal)?.then(() => waiting--);
    await setImmediate();
    assert.equal(waiting, 2);
    assert.deepEqual(await queue.take(signal, 1), [6]);
    await setImmediate();
    assert.equal(waiting, 2, "it is full still");
    assert.deepEqual(await queue.take(signal, 1), [6]);
    await setImmediate();
    assert.equal(waiting, 0);
    const last = queue.put(10, signal);
    queue.end();
    await last;
  });

  it("ends with the given error, after the queued items", async () => {
    const queue = queueOf(10);
    queue.add(1);
    queue.end(cancelled("gone"));
    assert.deepEqual(await queue.take(signal), [1]);
    await assert.rejects(queue.take(signal), (error) => isSwarmError(error, "cancelled"));
  });
});
