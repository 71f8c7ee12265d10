import assert from "node:assert/strict";
import { runSwarm } from "../cli/harness.ts";
import { openTeamCluster, type TeamCluster } from "./team-cluster.ts";

describe("closing the access port", () => {
  let swarm: TeamCluster;
  before(async () => void (swarm = await openTeamCluster()));
  after(() => swarm.close());

  for (const command of ["close", "status"])
    it(`swarm access ${command} fails, and names a manager that is cut off`, async () => {
      const { node, server } = swarm.cluster;
      const peer = { addr: "", raftAddr: "", isLearner: false, isRaftOpen: false };
      node.answers = [{ ...peer, nodeId: "m".repeat(25), failure: "timed out", told: null }];
      const env = { SWARM_HOST: server.addresses[0]! };
      const { status, out, err } = await runSwarm(["access", command], undefined, { env });
      assert.deepEqual([status, out], [1, "host1: FAILED: it does not answer: timed out\n"]);
      assert.match(err, /may still be open/);
    });
});
