import assert from "node:assert/strict";
import { readdir } from "node:fs/promises";
import type { SwarmProcess } from "../system/swarm-process.ts";
import { until, useCluster } from "../system/cluster.ts";

/** Names of a manager's Raft states: the current one and replaced ones. */
async function statesOf({ dir }: SwarmProcess): Promise<readonly string[]> {
  return (await readdir(dir)).filter((name) => name.startsWith("raft"));
}

describe("a swarm whose quorum is permanently lost", function () {
  const cluster = useCluster(3, 1).withRealTimeouts();

  it("recovers from the survivor, and is not disturbed by a returning majority of old managers", async () => {
    const constraint = { Placement: { Constraints: ["node.role==worker"] } };
    await cluster.create("web", { script: "exec sleep 3600", replicas: 3, template: constraint });
    const tasks = await cluster.running("web", 3);
    const processes = await cluster.processCount(3);
    const [left, ...lost] = cluster.nodes.filter(({ name }) => name.startsWith("m"));
    assert.ok(left);
    const early = await left.swarm("recover", "--yes");
    assert.equal(early.code, 1);
    assert.match(early.err, /the swarm has a quorum/);

    await Promise.all(lost.map((node) => node.stop("SIGKILL")));
    const plan = await until("the leader is missed", async () => {
      const run = await left.swarm("recover", "--plan");
      return run.code === 0 ? run.out : undefined;
    });
    assert.match(plan, /^- The quorum is lost: 1 of 3 managers answer, 2 are needed/m);
    const run = await left.swarm("recover", "--yes");
    assert.equal(run.code, 0, run.err);
    assert.equal((await statesOf(left)).length, 2, "the old state is kept");
    await cluster.allReady(1);

    for (const node of lost) node.start();
    await cluster.allReady(3);
    const after = await cluster.running("web", 3);
    assert.deepEqual(after.map(({ ID }) => ID).sort(), tasks.map(({ ID }) => ID).sort());
    assert.deepEqual(cluster.processes(), processes, "tasks run on");
    const [back] = lost;
    assert.ok(back);
    assert.equal((await statesOf(back)).length, 2, "what it had is kept");
    await cluster.changeNode(back, { Role: "worker" });
    await until("a worker has nothing of a manager", async () =>
      (await statesOf(back)).length === 0 ? true : undefined,
    );
  });
});
