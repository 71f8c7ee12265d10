import assert from "node:assert/strict";
import { Fanout } from "../../lib/watch.ts";

describe("a subscription", () => {
  const { signal } = new AbortController();

  it("ends when it is disposed, although it was never read", () => {
    const fanout = new Fanout<number>();
    {
      using _unread = fanout.subscribe(signal);
      assert.equal(fanout.size, 1);
    }
    assert.equal(fanout.size, 0);
  });

  it("ends when its signal aborts, and still yields what was published before", async () => {
    const fanout = new Fanout<number>();
    const stop = new AbortController();
    const items = fanout.subscribe(stop.signal);
    fanout.publish(1);
    stop.abort(new Error("enough"));
    assert.equal(fanout.size, 0);
    assert.deepEqual(await items.next(), { done: false, value: 1 });
    await assert.rejects(items.next(), /enough/);
  });

  it("ends when its reader falls behind", async () => {
    const fanout = new Fanout<number>();
    const items = fanout.subscribe(signal, 2);
    for (const item of [1, 2, 3]) fanout.publish(item);
    assert.equal(fanout.size, 0);
    await assert.rejects(items.next(), { code: "lagged" });
  });
});
