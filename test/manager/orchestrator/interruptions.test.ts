import assert from "node:assert/strict";
import type { ConditionReason } from "../../../contract/node-conditions.ts";
import { CONDITIONS } from "../../../contract/node-conditions.ts";
import { waitText } from "../../../manager/control/wait-text.ts";
import { ORCHESTRATORS } from "../../../manager/orchestrator/orchestrators.ts";
import { runScheduler } from "../../../manager/scheduler/scheduler.ts";
import { make, type Fields } from "../../../proto/codec.ts";
import {
  Interruption,
  MountType,
  NodeAvailability,
  PlacementStrategy,
  RestartPolicyCondition,
  TaskState,
} from "../../../proto/generated.ts";
import type { ServiceSpec, Task, TaskStatus } from "../../../proto/generated.ts";
import { aService } from "../../fakes/objects.ts";
import { Harness } from "./harness.ts";
import { allowEmptyStarts } from "../../fakes/volume-policy.ts";

const taskWith = (more: object, mounts: readonly object[] = []) =>
  make("TaskSpec", {
    runtime: "container",
    container: make("ContainerSpec", {
      image: "busybox",
      mounts: mounts.map((one) => make("Mount", one)),
    }),
    ...more,
  });
const restart = (condition: RestartPolicyCondition, maxAttempts = 0) => ({
  task: taskWith({ restart: make("RestartPolicy", { condition, maxAttempts }) }),
});

describe("tasks of unhealthy nodes", () => {
  let cluster: Harness;
  afterEach(() => cluster.stop());

  const pass = (ms = 1_000) => cluster.clock.advance(ms);
  const places = () =>
    cluster
      .running("app")
      .map(({ nodeId }) => nodeId)
      .toSorted();

  async function open(replicas: number, spec: Fields<ServiceSpec> = {}, nodes = 2): Promise<void> {
    cluster = await Harness.open({
      loops: [...Object.values(ORCHESTRATORS), runScheduler],
      nodes,
      hasScheduler: true,
    });
    await cluster.add(aService("app", { replicas, spec }));
    await pass();
  }

  const report = (nodeId: string, ...reasons: readonly ConditionReason[]) =>
    cluster.changeNode(nodeId, (node) => {
      const conditions = reasons.map((reason) =>
        make("NodeCondition", { reason, type: CONDITIONS[reason].type }),
      );
      return { ...node, description: make("NodeDescription", { ...node.description, conditions }) };
    });

  async function interrupt(
    more: Fields<TaskStatus> = {},
    tasks = cluster.running("app"),
  ): Promise<void> {
    const status = make("TaskStatus", {
      state: TaskState.SHUTDOWN,
      interruption: Interruption.NODE,
      container: make("ContainerStatus"),
      appliedAtMs: cluster.clock.now(),
      ...more,
    });
    await cluster.store.update((tx) =>
      tasks.forEach((task: Task) => tx.update("task", { ...task, status })),
    );
  }

  it("stay while they run", async () => {
    await open(1);
    await report("node1", "engine-down", "disk-full");
    await pass(600_000);
    assert.deepEqual(places(), ["node1"]);
  });

  it("are replaced after their grace period, also if the condition arrives after the task's end", async () => {
    await open(1);
    await interrupt();
    await pass();
    await report("node1", "engine-down");
    await pass(18_000);
    const [task] = cluster.tasks("app");
    assert.match(
      waitText(task!, cluster.store.view.node.get("node1")),
      /where the Docker Engine is down.*grace period/,
    );
    assert.deepEqual(places(), []);
    await pass(2_000);
    assert.deepEqual(places(), ["node2"]);
  });

  it("use no restart attempts and get no back-off, however often the engine stops them", async () => {
    await open(1, restart(RestartPolicyCondition.ON_FAILURE, 1));
    for (let round = 0; round < 8; round++) {
      await interrupt();
      await pass(3_000);
      assert.equal(places().length, 1);
    }
    assert.equal(cluster.running("app")[0]?.origin?.restarts, 0);
  });

  it("wait for the engine with --replace-after never, until it is back or the node is drained", async () => {
    await open(2, { replaceAfter: make("Grace", { forever: true }) }, 3);
    for (const node of ["node1", "node2"]) await report(node, "engine-down");
    await interrupt();
    await pass(600_000);
    assert.deepEqual(places(), []);
    await cluster.setAvailability("node1", NodeAvailability.DRAIN);
    await pass();
    assert.deepEqual(places(), ["node3"]);
    await report("node2");
    await pass();
    assert.deepEqual(places(), ["node2", "node3"]);
  });

  it("start only once under the restart condition none", async () => {
    await open(1, restart(RestartPolicyCondition.NONE));
    await interrupt({ container: null });
    await pass(3_000);
    assert.equal(places().length, 1);
    await interrupt();
    await pass(60_000);
    assert.deepEqual(places(), []);
  });

  it("wait for the node with their volume for their whole grace period, if that is longer", async () => {
    const task = taskWith({}, [{ type: MountType.VOLUME, source: "data", target: "/data" }]);
    await open(1, { task, replaceAfter: make("Grace", { durationNs: 300e9 }) });
    await allowEmptyStarts(cluster.store);
    await report("node1", "disk-full");
    await interrupt({ state: TaskState.FAILED, interruption: Interruption.NONE });
    await pass(290_000);
    assert.deepEqual(places(), []);
    await pass(30_000);
    assert.deepEqual(places(), ["node2"]);
  });

  it("are not replaced while the eviction rate limit is engaged because many engines fail together", async () => {
    await open(4, {}, 4);
    for (const node of ["node1", "node2", "node3"]) await report(node, "engine-down");
    await interrupt(
      {},
      cluster.running("app").filter(({ nodeId }) => nodeId !== "node4"),
    );
    const counts: number[] = [];
    for (const ms of [59_000, 2_000, 10_000, 10_000]) {
      await pass(ms);
      counts.push(places().length);
    }
    assert.deepEqual(counts, [1, 2, 3, 4]);
  });

  it("go to another node after they have stalled, whatever the strategy prefers", async () => {
    const placement = make("Placement", { strategy: PlacementStrategy.BINPACK });
    await open(1, { task: taskWith({ placement }) });
    await interrupt({
      state: TaskState.REJECTED,
      interruption: Interruption.STALLED,
      container: null,
    });
    await pass(10_000);
    assert.deepEqual(places(), ["node2"]);
  });

  it("are placed on a node that others cannot reach only if no other node can take them", async () => {
    await open(0, { task: taskWith({ placement: make("Placement", { maxReplicas: 2 }) }) }, 3);
    const silentPeers = ["node2", "node3"].map((nodeId) => make("SilentPeer", { nodeId }));
    const networking = make("NodeNetworking", { silentPeers });
    await cluster.changeNode("node1", (node) => ({
      ...node,
      description: { ...node.description!, networking },
    }));
    await cluster.respec("app", (spec) => ({
      ...spec,
      mode: "replicated",
      replicated: { replicas: 5 },
    }));
    await pass();
    assert.deepEqual(places(), ["node1", "node2", "node2", "node3", "node3"]);
  });

  it("are placed on a node under pressure only if no other node can take them", async () => {
    await open(0, { task: taskWith({ placement: make("Placement", { maxReplicas: 2 }) }) }, 3);
    await report("node1", "disk-pressure");
    await report("node3", "inodes-exhausted");
    await cluster.respec("app", (spec) => ({
      ...spec,
      mode: "replicated",
      replicated: { replicas: 3 },
    }));
    await pass();
    assert.deepEqual(places(), ["node1", "node2", "node2"]);
  });
});
