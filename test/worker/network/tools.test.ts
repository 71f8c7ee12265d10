import assert from "node:assert/strict";
import { execFileSync } from "node:child_process";
import { systemClock, type Clock } from "../../../lib/clock.ts";
import { Tools } from "../../../worker/network/kernel/tools.ts";

describe("the shell that starts network tools", () => {
  it("is replaced after a pause of swarmd has made a finished program seem late", async () => {
    let isPaused = true;
    // After a pause, timers fire before the output that has arrived meanwhile is read.
    const after: Clock["after"] = (ms, fire) => {
      if (!isPaused) return systemClock.after(ms, fire);
      isPaused = false;
      queueMicrotask(() => {
        execFileSync("sleep", ["0.3"]);
        fire();
      });
      return () => {};
    };
    const tools = new Tools({ ...systemClock, after });
    // On a busy machine, the first program may really be late.
    const [, second] = await Promise.allSettled([
      tools.run("true", []),
      tools.run("echo", ["second"]),
    ]);
    tools.close();
    assert.deepEqual(second, { status: "fulfilled", value: "second\n" });
  });
});
