import assert from "node:assert/strict";
import { useCluster, type SystemTask } from "../system/cluster.ts";

/** Process ids of running tasks, by task. */
type Pids = ReadonlyMap<string, number>;

const pidsOf = (tasks: readonly SystemTask[]): Pids =>
  new Map(tasks.map((task) => [task.ID, task.Status.ContainerStatus?.PID ?? 0]));

const REPLICAS = 8;

describe("a restart of swarmd", function () {
  const cluster = useCluster(3, 2);
  let known: Pids = new Map();

  /** The same tasks run in the same processes as at first, and none has failed. */
  const adopted = async (): Promise<void> => {
    await cluster.allReady(3);
    const now = pidsOf(await cluster.running("web", REPLICAS));
    assert.deepEqual(now, known, "processes by task");
    const failed = (await cluster.tasks("web")).filter((task) => task.Status.State === "failed");
    assert.deepEqual(failed, []);
    await cluster.processCount(REPLICAS);
  };

  before(async () => {
    await cluster.create("web", { script: "exec sleep 3600", replicas: REPLICAS });
    known = pidsOf(await cluster.running("web", REPLICAS));
    assert.equal(new Set(known.values()).size, REPLICAS);
  });

  for (const signal of ["SIGTERM", "SIGKILL"] as const) {
    it(`a worker stopped by ${signal} adopts its tasks`, async () => {
      const worker = cluster.node("w1");
      await worker.stop(signal);
      worker.start();
      await adopted();
    });

    it(`a leader stopped by ${signal} adopts its tasks`, async () => {
      const leader = await cluster.leader();
      await leader.stop(signal);
      leader.start();
      await adopted();
    });

    it(`a whole cluster stopped by ${signal} comes back with its tasks`, async () => {
      const processes = await cluster.processCount(REPLICAS);
      await Promise.all(cluster.nodes.map((node) => node.stop(signal)));
      const orphans = cluster.processes();
      for (const node of cluster.nodes) node.start();
      assert.deepEqual(orphans, processes, "tasks run on without swarmd");
      await adopted();
    });
  }

  it("a removed service leaves no process", async () => {
    await cluster.removeService("web");
    await cluster.noProcesses();
  });
});
