import assert from "node:assert/strict";
import { SystemCluster } from "./cluster.ts";

describe("a manager that has just joined", function () {
  this.timeout(120_000);
  const cluster = new SystemCluster();
  after(() => cluster.remove());

  it("keeps the quorum when another one is killed at once", async () => {
    const [m1, m2, m3] = await Promise.all(["m1", "m2", "m3"].map((name) => cluster.add(name)));
    await cluster.init(m1!);
    await cluster.join(m2!, "Manager");
    await cluster.join(m3!, "Manager");
    await m2!.stop("SIGKILL");
    const { code, err } = await m1!.swarm("network", "create", "--driver", "overlay", "after");
    assert.equal(code, 0, err);
  });
});
