import assert from "node:assert/strict";
import { linked } from "../../../lib/abort.ts";
import { systemClock, type Clock } from "../../../lib/clock.ts";
import type { AccessOutput } from "../../../proto/generated.ts";
import { withActivity } from "../../../worker/data/activity.ts";
import { runTool } from "../../../worker/data/tool.ts";

/** How often a program that prints nothing is reported as active, at 25 times the usual rate. */
async function reportsFor(script: string): Promise<number> {
  const { signal } = new AbortController();
  const clock = { after: (ms, fire) => systemClock.after(ms / 25, fire) } as Clock;
  async function* work(): AsyncIterable<AccessOutput> {
    using inner = linked(signal);
    await runTool(["sh", "-c", script], inner.signal);
    yield { kind: "end", end: true };
  }
  let count = 0;
  for await (const { kind } of withActivity(work(), clock, signal))
    count += Number(kind === "active");
  return count;
}

describe("the activity of work on volumes", () => {
  it("is reported while a program works slowly, and not while it only waits", async () => {
    const [slow, waiting] = await Promise.all([
      reportsFor("for i in $(seq 30); do echo >/dev/null; sleep 0.1; done"),
      reportsFor("exec sleep 3"),
    ]);
    assert.ok(slow >= 6 && waiting <= 3, `${slow} ${waiting}`);
  });
});
