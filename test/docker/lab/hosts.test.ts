import assert from "node:assert/strict";
import { IMAGE } from "../busybox-image.ts";
import type { TaskContainer } from "../../lab/container-mismatches.ts";
import type { Machine } from "../../lab/machine.ts";
import { useLab } from "../../lab/lab.ts";
import { until, type SystemTask } from "../../system/cluster.ts";

/** Heartbeat period; a host that is cut off counts as lost after three of them. */
const HEARTBEAT_NS = 1e9;
const PROGRAM = ["sh", "-c", 'trap "exit 0" TERM; sleep 100000 & wait'];
const REPLICAS = 6;
/** Maximum time until a change has settled: a busy machine takes seconds to start a container. */
const SETTLE_MS = 90_000;

/** Three managers and two workers, each a host with its own engine, that run containers. */
describe("hosts with an engine each", function () {
  this.timeout(300_000);
  const lab = useLab({ managers: 3, workers: 2 });
  const { cluster } = lab;

  const spec = (release: string, replicas = REPLICAS): Record<string, unknown> => ({
    Name: "web",
    TaskTemplate: {
      ContainerSpec: {
        Image: IMAGE,
        Command: PROGRAM,
        Env: [`RELEASE=${release}`],
        StopGracePeriod: 2e9,
      },
      RestartPolicy: { Condition: "any", Delay: 0 },
      Placement: { Constraints: ["node.role==worker"] },
    },
    Mode: { Replicated: { Replicas: replicas } },
    UpdateConfig: { Parallelism: 2, Monitor: 1 },
  });

  const change = (next: Record<string, unknown>): Promise<boolean> =>
    until("web is changed", async () => {
      const { Version } = await cluster.service("web");
      const manager = await cluster.manager();
      await manager.post(`/services/web/update?version=${Version.Index}`, next);
      return true;
    });

  const nodeId = async (name: string): Promise<string> =>
    (await cluster.object(lab.member(name).swarmd)).ID;

  const onNode = (tasks: readonly SystemTask[], id: string): readonly SystemTask[] =>
    tasks.filter((task) => task.NodeID === id);

  const settled = (replicas = REPLICAS): Promise<readonly SystemTask[]> =>
    lab.settled("web", replicas);

  const onHost = async (name: string): Promise<readonly TaskContainer[]> =>
    (await lab.containers("web")).filter(({ host }) => host === name);

  /**
   * Replaces every task, so that both workers run some again. The scheduler avoids a node on which tasks failed,
   * but the count starts again with a new specification.
   */
  const spread = async (release: string): Promise<void> => {
    // A node gets no containers for FLAP_HOLD_MS after its engine's second restart within a minute.
    for (const name of ["w1", "w2"])
      await until(`the engine of ${name} counts as working`, async () => {
        const { Status } = await cluster.object(lab.member(name).swarmd);
        return !Status.Conditions?.some(({ Type }) => Type === "Runtime");
      });
    await change(spec(release));
    await until(
      "both workers run tasks of the new release",
      async () => {
        const { UpdateStatus } = await cluster.service("web");
        assert.equal(UpdateStatus?.State, "completed");
        const tasks = await settled();
        for (const name of ["w1", "w2"]) assert.ok(onNode(tasks, await nodeId(name)).length > 0);
        return true;
      },
      SETTLE_MS,
    );
  };

  it("create: runs the replicas on both workers", async () => {
    await until("nodes are missed sooner", async () => {
      const manager = await cluster.manager();
      const swarm = await manager.get<{ Version: { Index: number }; Spec: object }>("/swarm");
      const next = { ...swarm.Spec, Dispatcher: { HeartbeatPeriod: HEARTBEAT_NS } };
      await manager.post(`/swarm/update?version=${swarm.Version.Index}`, next);
      return true;
    });
    await (await cluster.manager()).post("/services/create", spec("1"));
    const tasks = await settled();
    for (const name of ["w1", "w2"])
      assert.equal(onNode(tasks, await nodeId(name)).length, REPLICAS / 2);
  });

  it("update: replaces every container", async () => {
    const before = (await lab.containers("web")).map(({ id }) => id);
    await spread("2");
    const after = (await settled()).map(({ Status }) => Status.ContainerStatus?.ContainerID ?? "");
    assert.deepEqual(
      after.filter((id) => before.includes(id)),
      [],
    );
  });

  it("drain: moves a worker's tasks away and leaves nothing behind", async () => {
    await cluster.changeNode(lab.member("w1").swarmd, { Availability: "drain" });
    const id = await nodeId("w1");
    await until("w1 is empty", async () => {
      assert.deepEqual(onNode(await settled(), id), []);
      assert.deepEqual(await onHost("w1"), []);
      return true;
    });
    await cluster.changeNode(lab.member("w1").swarmd, { Availability: "active" });
    await change(spec("3"));
    await until("w1 has tasks again", async () => {
      assert.equal(onNode(await settled(), id).length, REPLICAS / 2);
      return true;
    });
  });

  it("a cut link: tasks are rescheduled, and the old ones stop when the link is restored", async () => {
    await lab.cut("w1");
    const id = await nodeId("w1");
    await until(
      "no task is wanted on w1",
      async () => {
        assert.deepEqual(onNode(await cluster.running("web", REPLICAS, 1_000), id), []);
        return true;
      },
      SETTLE_MS,
    );
    await lab.heal("w1");
    await cluster.allReady();
    await settled();
  });

  it("a frozen host: tasks are rescheduled, and the cluster converges when it resumes", async () => {
    lab.freeze("w2");
    const id = await nodeId("w2");
    try {
      await until(
        "no task is wanted on w2",
        async () => {
          assert.deepEqual(onNode(await cluster.running("web", REPLICAS, 1_000), id), []);
          return true;
        },
        SETTLE_MS,
      );
    } finally {
      lab.thaw("w2");
    }
    await cluster.allReady();
    await settled();
  });

  it("a killed host: tasks run elsewhere, and it comes back empty", async () => {
    await lab.kill("w1");
    await settled();
    await lab.boot("w1");
    await cluster.allReady();
    await settled();
    // Ended containers stay as long as their tasks are in the history.
    assert.deepEqual(await onHost("w1"), []);
  });

  const ends = {
    "is restarted": (host: Machine) => host.stopService("docker"),
    "is killed": (host: Machine) => host.stopService("docker", "SIGKILL"),
  };
  for (const [how, end] of Object.entries(ends))
    it(`an engine that ${how} under the agent: its tasks are replaced without duplicates`, async () => {
      await spread(how);
      const { host, swarmd } = lab.member("w2");
      const pid = await swarmd.pid();
      await end(host);
      await host.startService("docker");
      await settled();
      assert.equal(await swarmd.pid(), pid, "swarmd lives through it");
    });

  it("a full disk: running tasks continue, new tasks wait, and the node recovers when space is freed", async () => {
    const { host, swarmd } = lab.member("w2");
    const pid = await swarmd.pid();
    await spread("4");
    const { ID: id } = await cluster.object(swarmd);
    const running = async (): Promise<readonly string[]> =>
      onNode(await cluster.tasks("web", { "desired-state": ["running"] }), id)
        .filter(({ Status }) => Status.State === "running")
        .map(({ ID }) => ID)
        .toSorted();
    const before = await running();
    host.disk.fill();
    try {
      await change(spec("4", REPLICAS * 2));
      const bound = spec("1", 1);
      const template = bound["TaskTemplate"] as object;
      await (
        await cluster.manager()
      ).post("/services/create", {
        ...bound,
        Name: "bound",
        TaskTemplate: { ...template, Placement: { Constraints: [`node.id==${id}`] } },
      });
      // The first task that cannot be recorded waits on the node. Once the managers know, tasks wait for a node.
      await until(
        "a task that needs the full host says why it waits",
        async () => {
          const [task] = await cluster.tasks("bound");
          const { State, Err, Message } = task?.Status ?? {};
          assert.match(`${State}: ${Err} ${Message}`, /no space left|disk not writable/i);
          return true;
        },
        SETTLE_MS,
      );
      const other = await nodeId("w1");
      await until(
        "the worker with room has its share",
        async () => {
          const tasks = await cluster.tasks("web", { "desired-state": ["running"] });
          const good = onNode(tasks, other).filter(({ Status }) => Status.State === "running");
          return good.length >= REPLICAS ? true : undefined;
        },
        SETTLE_MS,
      );
      assert.deepEqual(await running(), before, "what ran there runs on, and nothing new");
      assert.equal(await swarmd.pid(), pid, "swarmd lives");
      assert.equal((await cluster.object(swarmd)).Status.State, "ready", "the node stays");
    } finally {
      host.disk.free();
    }
    await settled(REPLICAS * 2);
    await lab.settled("bound", 1);
    await cluster.removeService("bound");
  });

  it("rm: leaves no container on any host", async () => {
    await cluster.removeService("web");
    await lab.cleared("web");
  });
});
