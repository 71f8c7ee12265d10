import assert from "node:assert/strict";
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
