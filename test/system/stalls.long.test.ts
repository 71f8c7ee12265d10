import assert from "node:assert/strict";
import type { Health } from "../../contract/api/skep-types.ts";
import { sleep, systemClock } from "../../lib/clock.ts";
import { until, useCluster } from "./cluster.ts";

const pause = (ms: number): Promise<void> => sleep(systemClock, ms, new AbortController().signal);

describe("a leader that was stopped by SIGSTOP", () => {
  const cluster = useCluster(1, 1, ["--timeout-factor", "1"]);

  it("blames neither itself nor its disk in the examinations that were under way", async () => {
    const leader = cluster.node("m1");
    const examine = (): Promise<Health> => leader.get("/skep/v1/health?fresh=true");
    await examine();
    const results: Health[] = [];
    const state = { isOver: false };
    const examining = (async () => {
      while (!state.isOver) results.push(await examine());
    })();
    for (let round = 0; round < 3; round++) {
      await pause(200);
      leader.freeze();
      await pause(3_500);
      leader.thaw();
    }
    state.isOver = true;
    await examining;
    assert.doesNotMatch(
      JSON.stringify(results),
      /no answer|not answer|disk-failing|could not be read/,
    );
  });

  it("keeps a node ready that has given up on it, and is slow to return", async () => {
    const [leader, worker] = [cluster.node("m1"), cluster.node("w1")];
    await cluster.allReady(1);
    const before = await cluster.object(worker);
    const ends = (): number => worker.log().split("the manager does not answer").length;
    const endsBefore = ends();
    leader.freeze();
    await until("the worker gives up", () => Promise.resolve(ends() > endsBefore));
    worker.freeze();
    leader.thaw();
    await pause(4_500);
    const meanwhile = await cluster.object(worker).finally(() => worker.thaw());
    assert.deepEqual(meanwhile.Status, before.Status);
  });
});
