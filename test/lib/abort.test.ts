import assert from "node:assert/strict";
import { getEventListeners } from "node:events";
import { abortable, cancelled, linked } from "../../lib/abort.ts";

describe("a linked signal", () => {
  it("aborts with its parent, and leaves no listener there once disposed", () => {
    const parent = new AbortController();
    linked(parent.signal)[Symbol.dispose]();
    assert.deepEqual(getEventListeners(parent.signal, "abort"), []);
    const child = linked(parent.signal);
    parent.abort("why");
    assert.equal(child.signal.reason, "why");
  });
});

describe("an abortable promise", () => {
  const reason = cancelled("given up");

  /** An unhandled rejection is reported one turn of the event loop later. */
  async function unhandledBy(action: () => Promise<void>): Promise<readonly unknown[]> {
    const found: unknown[] = [];
    const others = process.listeners("unhandledRejection");
    process.removeAllListeners("unhandledRejection");
    process.on("unhandledRejection", (error) => found.push(error));
    try {
      await action();
      await new Promise((resolve) => setImmediate(resolve));
    } finally {
      process.removeAllListeners("unhandledRejection");
      for (const other of others) process.on("unhandledRejection", other);
    }
    return found;
  }

  it("settles like the original promise", async () => {
    const { signal } = new AbortController();
    assert.equal(await abortable(Promise.resolve(7), signal), 7);
    await assert.rejects(abortable(Promise.reject(new Error("broken")), signal), /broken/);
  });

  it("causes no unhandled rejection once aborted, whether before or during the wait", async () => {
    for (const isBefore of [true, false]) {
      const abort = new AbortController();
      let fail: (error: Error) => void = () => {};
      const promise = new Promise<never>((_, reject) => {
        fail = reject;
      });
      const unhandled = await unhandledBy(async () => {
        if (isBefore) abort.abort(reason);
        const given = assert.rejects(abortable(promise, abort.signal), reason);
        abort.abort(reason);
        await given;
        fail(new Error("too late"));
      });
      assert.deepEqual(unhandled, [], isBefore ? "before" : "on the way");
    }
  });
});
