import assert from "node:assert/strict";
import { ORCHESTRATORS } from "../../../manager/orchestrator/orchestrators.ts";
import { DATA_NODE_WAIT_MS } from "../../../manager/orchestrator/plan/service-context.ts";
import { runScheduler } from "../../../manager/scheduler/scheduler.ts";
import { leftVolumesOf } from "../../../model/data/task-notes.ts";
import { make, type Fields } from "../../../proto/codec.ts";
import {
  Departure,
  MountType,
  NodeAvailability,
  NodeState,
  RestartPolicyCondition,
  TaskState,
  VolumePolicy,
  type Mount,
  type ServiceSpec,
  type Task,
  type TaskSpec,
} from "../../../proto/generated.ts";
import { aService } from "../../fakes/objects.ts";
import type { Fate } from "../../fakes/scripted-agents.ts";
import { Harness } from "./harness.ts";
import { allowEmptyStarts, setVolumePolicy } from "../../fakes/volume-policy.ts";

const VOLUME = make("Mount", { type: MountType.VOLUME, source: "data", target: "/data" });
const BIND = make("Mount", { type: MountType.BIND, source: "/srv", target: "/data" });
const NFS = {
  ...VOLUME,
  volume: make("MountVolumeOptions", { driver: make("Driver", { options: { type: "nfs" } }) }),
};

const taskWith = (mounts: readonly Mount[], more: object = {}): TaskSpec =>
  make("TaskSpec", {
    runtime: "container",
    container: make("ContainerSpec", { image: "busybox", mounts }),
    ...more,
  });

describe("tasks on unreachable nodes", () => {
  let cluster: Harness;
  /** The fate of tasks on node2. */
  let fate: Fate;
  let first: Task;
  afterEach(() => cluster.stop());

  const pass = (ms = 1_000) => cluster.clock.advance(ms);
  const places = () =>
    cluster
      .running("app")
      .map(({ nodeId }) => nodeId)
      .toSorted();
  const wanted = () =>
    cluster.tasks("app").filter((task) => task.desiredState <= TaskState.COMPLETE);
  const isUntouched = () =>
    assert.deepEqual(
      cluster.tasks("app").filter(({ slot }) => slot === first.slot),
      [first],
    );

  /** A service with all its tasks on node1. node2 takes tasks from then on. */
  async function open(replicas: number, spec: Fields<ServiceSpec> = {}): Promise<void> {
    fate = {};
    cluster = await Harness.open({
      loops: [...Object.values(ORCHESTRATORS), runScheduler],
      nodes: 2,
      fate: (task) =>
        task.status?.state === TaskState.PENDING
          ? { stuckAt: TaskState.PENDING }
          : task.nodeId === "node2"
            ? fate
            : {},
    });
    await cluster.setAvailability("node2", NodeAvailability.PAUSE);
    await cluster.add(aService("app", { replicas, spec }));
    await pass();
    await cluster.setAvailability("node2", NodeAvailability.ACTIVE);
    await pass();
    first = cluster.tasks("app").find(({ nodeId }) => nodeId === "node1")!;
    assert.equal(first.status?.state, TaskState.RUNNING);
  }

  async function node1(
    state: NodeState,
    countedMs?: number,
    departure: Departure = Departure.NONE,
  ): Promise<void> {
    const absence = countedMs === undefined ? null : make("Absence", { countedMs });
    await cluster.changeNode("node1", (node) => ({
      ...node,
      description: node.description && { ...node.description, departure },
      status: make("NodeStatus", { state, absence, sinceMs: cluster.clock.now() }),
    }));
    await pass();
  }
  const down = (countedMs: number) => node1(NodeState.DOWN, countedMs);
  const back = () => node1(NodeState.READY);
  const scale = async (replicas: number): Promise<void> => {
    await cluster.respec("app", (spec) => ({
      ...spec,
      mode: "replicated",
      replicated: { replicas },
    }));
    await pass();
  };

  it("replaces stateless replicas at once", async () => {
    await open(2);
    await down(3_000);
    assert.deepEqual(places(), ["node2", "node2"]);
    assert.ok(cluster.running("app").every(({ origin }) => origin?.standsInFor === ""));
  });

  const job = {
    mode: "replicatedJob",
    replicatedJob: { maxConcurrent: 2, totalCompletions: 2 },
  } as const;
  for (const [what, replicas, spec] of [
    ["the only replica", 1, {}],
    ["a replica with a volume", 2, { task: taskWith([VOLUME]) }],
    ["a replica with a writable bind mount", 2, { task: taskWith([BIND]) }],
    ["a job", 2, job],
    ["a global service", 1, { mode: "global", global: {} }],
  ] as const)
    it(`waits four heartbeats for ${what}`, async () => {
      await open(replicas, spec);
      await allowEmptyStarts(cluster.store);
      await down(19_999);
      assert.equal(cluster.store.view.task.get(first.id), first);
      assert.equal(wanted().length, what === "the only replica" ? 1 : 2);
      await down(20_000);
      assert.equal(cluster.store.view.task.get(first.id)?.desiredState, TaskState.SHUTDOWN);
    });

  it("follows the service's own setting, until the node is evicted", async () => {
    await open(2, { replaceAfter: make("Grace", { forever: true }) });
    await down(86_400_000);
    isUntouched();
    await node1(NodeState.DOWN);
    assert.deepEqual(places(), ["node2", "node2"]);
  });

  it("follows the cluster's heartbeat period", async () => {
    await open(1);
    const spec = make("ClusterSpec", { dispatcher: { heartbeatPeriodNs: 30e9 } });
    await cluster.store.update((tx) => tx.create("cluster", make("Cluster", { id: "c", spec })));
    await down(119_000);
    isUntouched();
    await down(120_000);
    assert.deepEqual(places(), ["node2"]);
  });

  it("keeps the original if its node is back before the successor runs", async () => {
    await open(1, { task: taskWith([VOLUME]) });
    await allowEmptyStarts(cluster.store);
    fate = { prepareMs: 60_000 };
    await down(20_000);
    assert.equal(wanted().length, 2);
    await back();
    isUntouched();
    await cluster.newImage("app", "next");
    await pass(10_000);
    assert.deepEqual(places(), ["node1"], "the successor has not made node2 the slot's node");
  });

  it("never starts a successor beside the original when no other node fits", async () => {
    const placement = make("Placement", { constraints: ["node.id==node1"] });
    await open(1, { task: taskWith([VOLUME], { placement }) });
    await allowEmptyStarts(cluster.store);
    await down(20_000);
    cluster.store.onCommit(() =>
      assert.deepEqual(
        wanted().filter((task) => task.desiredState > TaskState.READY),
        [first],
      ),
    );
    await pass(600_000);
    await back();
    isUntouched();
  });

  it("starts a successor that has to preempt only when it has a node", async () => {
    const reservations = make("Resources", { memoryBytes: 5 * 2 ** 30 });
    const task = taskWith([], { resources: make("ResourceRequirements", { reservations }) });
    await open(1, { task, priority: 9 });
    await cluster.add(aService("batch", { replicas: 1, spec: { task, preemptible: true } }));
    await pass();
    assert.equal(cluster.running("batch")[0]?.nodeId, "node2");
    const unplaced: Task[] = [];
    cluster.store.onCommit(() =>
      unplaced.push(
        ...wanted().filter((one) => one.desiredState > TaskState.READY && one.nodeId === ""),
      ),
    );
    await down(20_000);
    await pass(10_000);
    assert.deepEqual([unplaced, places(), cluster.running("batch")], [[], ["node2"], []]);
  });

  it("backs off when successors fail, and gives up as the restart policy says", async () => {
    const restart = make("RestartPolicy", {
      condition: RestartPolicyCondition.ANY,
      maxAttempts: 2,
    });
    await open(1, { task: taskWith([], { restart }) });
    fate = { ends: { state: TaskState.REJECTED, afterMs: 100 } };
    await down(20_000);
    assert.equal(cluster.tasks("app").length, 3);
    await pass(60_000);
    assert.deepEqual([cluster.tasks("app").length, wanted().length], [4, 0]);
  });

  for (const [what, mount] of [
    ["volume", VOLUME],
    ["bind mount", BIND],
  ] as const)
    for (const [event, leave] of [
      ["is down", () => down(86_400_000)],
      ["is drained", () => cluster.setAvailability("node1", NodeAvailability.DRAIN)],
    ] as const)
      describe(`by default, a replica with a ${what} whose node ${event}`, () => {
        const elsewhere = () => places().filter((node) => node !== "node1");
        beforeEach(async () => {
          await open(1, { task: taskWith([mount]) });
          await leave();
          await pass(600_000);
        });
        const optOut = async () => {
          const task = taskWith([mount], { placement: make("Placement", { startsEmpty: true }) });
          await cluster.respec("app", (spec) => ({ ...spec, task }));
          await pass(60_000);
        };

        it("waits for that node", async () => {
          assert.deepEqual(elsewhere(), []);
          await cluster.setAvailability("node1", NodeAvailability.ACTIVE);
          await back();
          await pass(10_000);
          assert.deepEqual(places(), ["node1"]);
        });

        it("starts elsewhere once its service opts out", async () => {
          await optOut();
          assert.deepEqual(elsewhere(), ["node2"]);
        });

        it("cannot opt out if the policy is set to wait", async () => {
          await setVolumePolicy(cluster.store, VolumePolicy.WAIT);
          await optOut();
          assert.deepEqual(elsewhere(), []);
        });
      });

  describe("with a local volume", () => {
    it("stays on its node through updates, failures and scaling", async () => {
      await open(2, { task: taskWith([VOLUME]) });
      await cluster.newImage("app", "next");
      await pass(20_000);
      assert.deepEqual(places(), ["node1", "node1"]);
      await cluster.store.update((tx) => {
        const task = cluster.running("app")[0]!;
        tx.update("task", { ...task, status: { ...task.status!, state: TaskState.FAILED } });
      });
      await pass(10_000);
      assert.deepEqual(places(), ["node1", "node1"]);
      await scale(0);
      await scale(3);
      assert.deepEqual(places(), ["node1", "node1", "node2"]);
      assert.deepEqual(
        cluster.tasks("app").flatMap((task) => leftVolumesOf(task) ?? []),
        [],
      );
    });

    it("waits for its node when it is updated during an outage", async () => {
      await open(1, { task: taskWith([VOLUME]) });
      await down(3_000);
      await cluster.newImage("app", "next");
      const [old] = cluster.running("app");
      await pass(10_000);
      assert.deepEqual(
        cluster.running("app").map(({ id }) => id),
        [old?.id],
      );
      await back();
      assert.deepEqual(places(), ["node1"]);
      assert.notEqual(cluster.running("app")[0]?.id, old?.id);
    });

    it("names the node with its data when it starts elsewhere, also after a crash", async () => {
      await open(1, { task: taskWith([VOLUME]) });
      await allowEmptyStarts(cluster.store);
      fate = { ends: { state: TaskState.FAILED, afterMs: 2_000 } };
      await down(20_000);
      const left = () => cluster.running("app").map((task) => leftVolumesOf(task)?.nodeId);
      assert.deepEqual(left(), ["node1"]);
      await pass(3_000);
      fate = {};
      await pass(10_000);
      assert.equal(cluster.running("app")[0]?.origin?.restarts, 1);
      assert.deepEqual(left(), ["node1"]);
      await cluster.newImage("app", "next");
      await pass(10_000);
      assert.deepEqual(left(), [undefined], "an update is taken as consent");
    });

    it("moves to another node after its node has refused it for 30 seconds", async () => {
      await open(1, { task: taskWith([VOLUME]) });
      await allowEmptyStarts(cluster.store);
      await cluster.setAvailability("node1", NodeAvailability.PAUSE);
      await cluster.newImage("app", "next");
      await pass(DATA_NODE_WAIT_MS - 1_000);
      assert.deepEqual(places(), ["node1"], "the old task runs until then");
      await pass(DATA_NODE_WAIT_MS + 2_000);
      assert.deepEqual(
        cluster.running("app").map((task) => [task.nodeId, leftVolumesOf(task)?.nodeId]),
        [["node2", "node1"]],
      );
    });
  });

  describe("when the machine shuts down", () => {
    const shutDown = () => node1(NodeState.DISCONNECTED, undefined, Departure.SHUTDOWN);
    const off = (countedMs: number) => node1(NodeState.DOWN, countedMs, Departure.SHUTDOWN);

    it("moves a task without data start-first", async () => {
      await open(1);
      fate = { prepareMs: 10_000 };
      await shutDown();
      assert.deepEqual(places(), ["node1"]);
      await pass(10_000);
      assert.deepEqual(places(), ["node2"]);
    });

    it("stops it after three seconds if no other node fits", async () => {
      await open(1);
      await cluster.setAvailability("node2", NodeAvailability.PAUSE);
      await shutDown();
      await pass(2_000);
      assert.deepEqual(places(), []);
      await back();
      assert.deepEqual(places(), ["node1"]);
    });

    it("moves a task with a shared volume stop-first", async () => {
      await open(1, { task: taskWith([NFS]) });
      cluster.store.onCommit(() =>
        assert.ok(
          cluster.tasks("app").filter((task) => task.status?.state === TaskState.RUNNING).length <
            2,
        ),
      );
      await shutDown();
      assert.deepEqual(places(), ["node2"]);
    });

    for (const [what, mount] of [
      ["volume", VOLUME],
      ["bind mount", BIND],
    ] as const)
      it(`stops a task with a ${what}, which waits for the reboot`, async () => {
        await open(1, { task: taskWith([mount]) });
        await shutDown();
        assert.equal(cluster.store.view.task.get(first.id)?.status?.state, TaskState.SHUTDOWN);
        await off(299_000);
        await pass(299_000);
        assert.deepEqual(places(), []);
        await back();
        assert.deepEqual(places(), ["node1"]);
      });

    it("starts it elsewhere if the machine is not back in five minutes", async () => {
      await open(1, { task: taskWith([VOLUME]) });
      await allowEmptyStarts(cluster.store);
      await shutDown();
      await off(300_000);
      assert.deepEqual(
        cluster.running("app").map((task) => leftVolumesOf(task)?.nodeId),
        ["node1"],
      );
    });
  });
});
