import assert from "node:assert/strict";
import { abortable } from "../../lib/abort.ts";
import { systemClock } from "../../lib/clock.ts";
import { SharedRuns } from "../../lib/shared-runs.ts";

describe("shared runs", () => {
  let runs: SharedRuns<number>;
  let begun: { readonly signal: AbortSignal; readonly result: PromiseWithResolvers<number> }[];
  beforeEach(() => ([runs, begun] = [new SharedRuns(systemClock), []]));

  function join(key = "") {
    const caller = new AbortController();
    const work = (signal: AbortSignal): Promise<number> => {
      const result = Promise.withResolvers<number>();
      begun.push({ signal, result });
      return abortable(result.promise, signal);
    };
    const answer = runs.join(key, work, caller.signal).catch(() => "failed");
    return { answer, leave: () => caller.abort() };
  }
  async function turns(): Promise<void> {
    for (let n = 0; n < 5; n++) await systemClock.turn();
  }

  it("gives those who arrive during a run the next one, also if the first fails", async () => {
    const early = [join(), join()];
    await turns();
    const late = [join(), join()];
    await turns();
    assert.equal(begun.length, 1);
    begun[0]!.result.resolve(Promise.reject(new Error("boom")));
    await turns();
    begun[1]!.result.resolve(2);
    const answers = await Promise.all([...early, ...late].map(({ answer }) => answer));
    assert.deepEqual([answers, begun.length], [["failed", "failed", 2, 2], 2]);
  });

  it("goes on when the caller who began it leaves, and ends with the last caller", async () => {
    const [first, second] = [join(), join()];
    await turns();
    first.leave();
    await turns();
    assert.equal(begun[0]!.signal.aborted, false);
    second.leave();
    await turns();
    assert.equal(begun[0]!.signal.aborted, true);
  });

  it("begins no run whose callers have left, and lets no key wait for another", async () => {
    join();
    await turns();
    join().leave();
    join("other");
    await turns();
    assert.equal(begun.length, 2);
    begun[0]!.result.resolve(1);
    await turns();
    assert.equal(begun.length, 2);
    const { answer } = join();
    await turns();
    begun[2]!.result.resolve(3);
    assert.equal(await answer, 3);
  });
});
