import assert from "node:assert/strict";
import fs from "node:fs";
import path from "node:path";
import { until, useCluster } from "./cluster.ts";

/** The followers learn of the new leader in either order, so one round would not cover both cases. */
const ROUNDS = 20;

describe("a leader that leaves its swarm by force", function () {
  this.timeout(600_000);
  const cluster = useCluster(3, 0).withRealTimeouts();

  it("is removed from Raft each time, so that the others keep their quorum", async () => {
    for (let round = 1; round <= ROUNDS; round++) {
      const leader = await cluster.leader();
      const { ID } = await cluster.object(leader);
      await leader.post("/swarm/leave?force=true", undefined, 60_000);
      assert.doesNotMatch(leader.log(), /without its consent/, `round ${round}`);
      const manager = await until("the others have a leader", () => cluster.manager(leader));
      // This is refused for a member of Raft.
      await manager.delete(`/nodes/${ID}?force=true`);
      await cluster.meet(manager);
      await cluster.join(leader, "Manager");
      await cluster.allReady(3);
    }
  });
});

describe("a worker that leaves its swarm", function () {
  this.timeout(120_000);
  const cluster = useCluster(1, 2);

  it("stops a task with writable storage before its successor starts", async () => {
    const file = path.join(cluster.root, "log");
    await cluster.create("db", {
      script: `echo start >> ${file}; trap 'sleep 2; echo stop >> ${file}; exit' TERM; while :; do sleep 0.1; done`,
      spec: { Labels: { "skep.runtime": "process", "skep.volume": "start-empty" } },
      container: {
        Mounts: [{ Type: "volume", Source: "rows", Target: "/mnt" }],
        StopGracePeriod: 30e9,
      },
      template: { Placement: { Constraints: ["node.role==worker"] } },
    });
    const log = () => fs.readFileSync(file, "utf8").trim().split("\n");
    const [task] = await cluster.running("db", 1);
    await until("it writes", async () => log().length === 1);
    const { ID } = await cluster.object(cluster.node("w1"));
    const { code, err } = await cluster.node(task?.NodeID === ID ? "w1" : "w2").swarm("leave");
    // A worker gets its own forecast from the leader.
    assert.deepEqual([code, /db\.1 .* rows/.test(err)], [0, true], err);
    await until("its successor writes", async () => log().length === 3);
    assert.deepEqual(log(), ["start", "stop", "start"]);
  });

  it("lets a task with writable storage save its data, even by force", async () => {
    const file = path.join(cluster.root, "saved");
    await cluster.create("saver", {
      script: `trap 'sleep 1; echo saved > ${file}; exit' TERM; echo > ${file}; while :; do sleep 0.1; done`,
      container: { Mounts: [{ Type: "volume", Source: "saver", Target: "/mnt" }] },
      template: { Placement: { Constraints: ["node.role==manager"] } },
    });
    await until("it runs", async () => fs.existsSync(file));
    await cluster.node("m1").post("/swarm/leave?force=true", undefined, 60_000);
    assert.equal(fs.readFileSync(file, "utf8"), "saved\n");
  });
});
