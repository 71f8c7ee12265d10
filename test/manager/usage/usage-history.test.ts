import assert from "node:assert/strict";
import { runReplicated } from "../../../manager/orchestrator/service-modes.ts";
import { SwarmError } from "../../../lib/errors.ts";
import { silentLog } from "../../../lib/log.ts";
import { followUsage } from "../../../manager/usage/follow-usage.ts";
import { UsageHistory } from "../../../manager/usage/usage-history.ts";
import { make } from "../../../proto/codec.ts";
import {
  NodeState,
  TaskState,
  type CopyUsageRequest,
  type LoadSample,
} from "../../../proto/generated.ts";
import { aService } from "../../fakes/objects.ts";
import { Harness } from "../orchestrator/harness.ts";

describe("the history of resource usage", () => {
  let cluster: Harness;
  let history: UsageHistory;
  let ended: AbortController;

  async function open(replicas: number): Promise<void> {
    cluster = await Harness.open({ loops: [runReplicated], nodes: 2 });
    history = new UsageHistory(cluster);
    ended = new AbortController();
    history.run(ended.signal).catch(() => {});
    await cluster.add(aService("web", { replicas }));
    await cluster.converged("web", replicas);
  }

  afterEach(() => {
    ended.abort();
    return cluster.stop();
  });

  /** Lets the nodes send heartbeats. Each task uses half a CPU and 1,000 bytes. */
  async function beat(seconds: number, nodeIds = ["node1", "node2"]): Promise<void> {
    const sampleOf = (taskId: string): LoadSample => {
      const atMs = cluster.clock.now();
      return { taskId, atMs, cpuNs: cluster.clock.monotonic() * 5e5, memoryBytes: 1_000 };
    };
    for (let passed = 0; passed < seconds; passed += 5) {
      for (const id of nodeIds) history.exchange(id, history.exchange(id, []).map(sampleOf));
      await cluster.clock.advance(5_000);
    }
  }

  function last(id: string): number[] {
    const { cpus, memoryBytes, failures } = history.report({ id }).points.at(-1)!;
    return [cpus, memoryBytes, failures];
  }

  it("shows a team only its own services, and their sum", async () => {
    await open(4);
    for (const name of ["a", "b"]) {
      const service = aService(name, { replicas: 1 });
      const annotations = { name, labels: { "skep.team": "red" } };
      await cluster.add({ ...service, spec: { ...service.spec!, annotations } });
    }
    await beat(120);
    const { points, latest, deployments } = history.report({ id: "" }, "red");
    assert.equal(points.at(-1)?.memoryBytes, 2_000);
    assert.deepEqual(latest.map(({ id }) => id).toSorted(), ["a", "b"]);
    assert.deepEqual(
      deployments.map(({ name }) => name),
      ["a", "b"],
    );
  });

  it("is copied by a follower, which continues it as the leader", async () => {
    await open(4);
    await beat(300);
    const follower = new UsageHistory(cluster);
    let calls = 0;
    const copyUsage = async (request: CopyUsageRequest) => {
      if (calls++ === 0) throw new SwarmError("unimplemented", "an older leader");
      return history.copy(request);
    };
    const caller = { nodeId: "node2", clusterId: "c", role: "manager", addr: "" } as const;
    const { clock } = cluster;
    followUsage(
      follower,
      { clock, caller, log: silentLog, leader: () => ({ copyUsage }) },
      ended.signal,
    ).catch(() => {});
    await beat(35);
    await cluster.add(aService("db", { replicas: 1 }));
    await beat(75);
    for (const id of ["", "web", "db", "node1"])
      assert.deepEqual(follower.report({ id }), history.report({ id }));
    const { points } = history.report({ id: "web" });
    ended.abort();
    [history, ended] = [follower, new AbortController()];
    history.run(ended.signal).catch(() => {});
    await beat(65);
    assert.deepEqual(history.report({ id: "web" }).points.slice(0, -2), points);
    assert.deepEqual(last("web"), [2, 4_000, 0]);
  });

  it("keeps totals for the swarm, each service and each node for one hour", async () => {
    await open(4);
    await beat(2 * 3_600);
    assert.deepEqual(["", "web", "node1"].map(last), [
      [2, 4_000, 0],
      [2, 4_000, 0],
      [1, 2_000, 0],
    ]);
    const { points, latest, deployments } = history.report({ id: "" });
    assert.equal(points.at(-1)!.atMs - points[0]!.atMs, 127 * 30_000);
    assert.deepEqual(latest.map(({ id }) => id).toSorted(), ["node1", "node2", "web"]);
    assert.deepEqual(
      deployments.map(({ serviceId }) => serviceId),
      ["web"],
    );
  });

  it("includes new tasks from their first heartbeat", async () => {
    await open(2);
    await beat(35);
    await cluster.newImage("web", "other");
    await beat(26);
    assert.equal(last("web")[1], 2_000);
  });

  it("covers all tasks of a node that measures only some at a time", async () => {
    await open(600);
    await beat(180);
    assert.deepEqual(last("web"), [300, 600_000, 0]);
  });

  it("says how many running tasks a sum lacks", async () => {
    await open(4);
    const unmeasured = (): number[] =>
      ["", "web", "node1", "node2"].map((id) => history.report({ id }).points.at(-1)!.unmeasured);
    await beat(65, ["node1"]);
    assert.deepEqual(last("web"), [1, 2_000, 0]);
    assert.deepEqual(unmeasured(), [2, 2, 0, 2]);
    await beat(65);
    assert.deepEqual(unmeasured(), [0, 0, 0, 0]);
    const { id: taskId } = cluster.running("web").find(({ nodeId }) => nodeId === "node1")!;
    history.exchange("node1", [make("LoadSample", { taskId })]);
    await cluster.clock.advance(30_000);
    assert.deepEqual(unmeasured(), [1, 1, 1, 0]);
    await cluster.setNodeState("node2", NodeState.DISCONNECTED);
    await cluster.clock.advance(30_000);
    assert.deepEqual(unmeasured(), [3, 3, 1, 2]);
  });

  it("counts failures once, and ignores down nodes and reports about other nodes' tasks", async () => {
    await open(2);
    await beat(60);
    const task = cluster.running("web").find(({ nodeId }) => nodeId === "node1")!;
    history.exchange("node2", [make("LoadSample", { taskId: task.id, memoryBytes: 1e9 })]);
    await cluster.setNodeState("node2", NodeState.DISCONNECTED);
    await cluster.clock.advance(30_000);
    assert.deepEqual(last(""), [0.5, 1_000, 0]);
    const status = make("TaskStatus", { state: TaskState.FAILED });
    await cluster.store.update((tx) =>
      tx.update("task", { ...tx.view.task.get(task.id)!, status }),
    );
    await cluster.clock.advance(90_000);
    const failures = history.report({ id: "node1" }).points.map((point) => point.failures);
    assert.deepEqual(failures.filter(Boolean), [1]);
  });
});
