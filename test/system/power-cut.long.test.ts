import assert from "node:assert/strict";
import fs from "node:fs";
import path from "node:path";
import { sandboxRefusal } from "../../worker/runtime/process/sandbox.ts";
import { skipWhere } from "../skip-where.ts";
import { until, useCluster } from "./cluster.ts";

describe("a power cut of all machines", function () {
  this.timeout(240_000);
  const cluster = useCluster(3, 2).withRealTimeouts();
  const homeOf = async (name: string): Promise<string> => {
    const [task] = await cluster.tasks(name, { "desired-state": ["running"] });
    return (await cluster.list()).find(({ ID }) => ID === task?.NodeID)?.Description.Hostname ?? "";
  };
  const movesTo = (name: string, node: string) =>
    until(`${name} is on ${node}`, async () => (await homeOf(name)) === node || undefined, 90_000);

  it("lets a database wait for its late node, also under the next leader, but not for a node that is lost later", async function () {
    skipWhere(this, sandboxRefusal());
    const Target = path.join(cluster.root, "mnt");
    fs.mkdirSync(Target);
    const shape = {
      script: "exec sleep 3600",
      template: { Placement: { Constraints: ["node.role==worker"] } },
    };
    await cluster.changeNode(cluster.node("w2"), { Availability: "pause" });
    await cluster.create("db", {
      ...shape,
      spec: { Labels: { "skep.runtime": "process", "skep.volume": "start-empty" } },
      container: { Mounts: [{ Type: "volume", Source: "data", Target }] },
    });
    await cluster.create("plain", shape);
    for (const name of ["db", "plain"]) await cluster.running(name, 1);
    await cluster.changeNode(cluster.node("w2"), { Availability: "active" });

    const early = ["m1", "m2", "m3", "w2"].map((name) => cluster.node(name));
    await Promise.all([...early, cluster.node("w1")].map((node) => node.stop("SIGKILL")));
    for (const node of early) node.start();
    for (const node of early) await cluster.answering(node);
    await until(
      "w1 is down",
      async () => (await cluster.object(cluster.node("w1"))).Status.State === "down" || undefined,
      60_000,
    );
    await (await cluster.leader()).stop("SIGKILL");
    // The stateless service serves as the timer.
    await movesTo("plain", "w2");
    await cluster.running("plain", 1);
    assert.equal((await cluster.tasks("db")).length, 1);

    cluster.node("w1").start();
    await until(
      "w1 is back",
      async () => (await cluster.object(cluster.node("w1"))).Status.State === "ready" || undefined,
    );
    await cluster.running("db", 1);
    assert.equal(await homeOf("db"), "w1");
    await cluster.node("w1").stop("SIGKILL");
    await movesTo("db", "w2");
    const { code, err } = await (await cluster.manager()).swarm("node", "rm", "w1");
    assert.match(err, /data \(left-behind\): db\.1 \(left\)\nNext: "swarm backup recover w1"/);
    assert.equal(code, 0);
  });
});
