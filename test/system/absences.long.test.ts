import assert from "node:assert/strict";
import { until, useCluster, type SystemTask } from "./cluster.ts";

const SCRIPT = "exec sleep 86400";

describe("unreachable nodes", function () {
  this.timeout(180_000);
  const cluster = useCluster(1, 3, ["--timeout-factor", "1"]);
  const swarm = (...args: readonly string[]) => cluster.node("m1").swarm(...args);
  const statusOf = async (name: string) => (await cluster.object(cluster.node(name))).Status;
  const becomes = (name: string, state: string) =>
    until(`${name} is ${state}`, async () => (await statusOf(name)).State === state);
  const ids = (tasks: readonly SystemTask[]) => tasks.map(({ ID }) => ID).toSorted();
  const ok = async (...args: readonly string[]): Promise<string> => {
    const { code, out, err } = await swarm(...args);
    assert.equal(code, 0, err);
    return out + err;
  };
  const revive = async (...names: readonly string[]): Promise<void> => {
    for (const name of names) cluster.node(name).start();
    await cluster.allReady();
  };

  before(() => cluster.create("web", { script: SCRIPT, replicas: 4 }));

  it("keeps the tasks of a node whose swarmd was stopped, until it is evicted", async () => {
    const before = await cluster.running("web", 4);
    assert.match((await swarm("node", "evict", "w1")).err, /node w1 is connected/);
    await cluster.node("w1").stop("SIGTERM");
    await cluster.node("w2").stop("SIGKILL");
    // The node that was killed later serves as the timer.
    await becomes("w2", "down");
    assert.equal((await statusOf("w1")).Message, "swarmd is restarting");
    const { ID } = await cluster.object(cluster.node("w1"));
    const onW1 = (tasks: readonly SystemTask[]) => ids(tasks.filter(({ NodeID }) => NodeID === ID));
    assert.deepEqual(
      onW1(await cluster.tasks("web", { "desired-state": ["running"] })),
      onW1(before),
    );
    await ok("node", "evict", "w1");
    assert.deepEqual(onW1(await cluster.running("web", 4)), []);
    await revive("w1", "w2");
  });

  it("pauses replacements when most nodes are silent, reports it, and proceeds on request", async () => {
    await Promise.all(["w1", "w2", "w3"].map((name) => cluster.node(name).stop("SIGKILL")));
    await until("the doctor reports the eviction rate limit", async () => {
      assert.match(
        (await swarm("doctor")).out,
        /3 of 4 nodes went silent together.*swarm node evict --held/,
      );
      return true;
    });
    assert.equal((await statusOf("w1")).State, "disconnected");
    assert.equal((await ok("node", "evict", "--held")).trim().split("\n").length, 3);
    await becomes("w1", "down");
    await cluster.running("web", 4);
    await revive("w1", "w2", "w3");
  });

  it("reports in every view that a task has left its volume behind", async () => {
    await ok("update", "--replace-stateful-after", "4s", "--volume-policy", "start-empty");
    assert.match(await ok("info"), /Replace Stateful Tasks After: 4s/);
    await cluster.removeService("web");
    await ok("node", "update", "--availability", "pause", "m1");
    await cluster.create("db", {
      script: SCRIPT,
      container: { Mounts: [{ Type: "volume", Source: "rows", Target: "/mnt" }] },
    });
    const [task] = await cluster.running("db", 1);
    assert.match(
      await ok("doctor"),
      /note +service db is not pinned.*--label-add skep.volume=sticky db/,
    );
    const home = (await cluster.list()).find(({ ID }) => ID === task?.NodeID)!.Description.Hostname;
    await cluster.node(home).stop("SIGKILL");
    await becomes(home, "down");
    await cluster.running("db", 1);
    const told = new RegExp(`the earlier data is on node ${home}`);
    assert.match(await ok("service", "ps", "db"), told);
    assert.match((await swarm("doctor")).out, told);
    assert.match(
      await ok("events", "--since", "1h", "--until", "0s"),
      new RegExp(`volumes.left-on=${home}`),
    );
  });

  it("rejects a grace period that it could not honour", async () => {
    assert.match(
      (await swarm("service", "update", "-d", "--replace-after", "1s", "db")).err,
      /must be at least 3s/,
    );
    await ok("service", "update", "-d", "--replace-after", "never", "db");
    assert.match(await ok("service", "inspect", "db"), /"skep.replace-after": "never"/);
  });
});
