import assert from "node:assert/strict";
import { make } from "../../../proto/codec.ts";
import { TaskState, type Task } from "../../../proto/generated.ts";
import { eventually } from "../../fakes/eventually.ts";
import { anOverlay, anOverlayNode, anOverlayTask, on } from "../../fakes/overlays.ts";
import { FakeDataPlane } from "../../fakes/data-plane.ts";
import { SwarmFixture } from "./swarm-fixture.ts";

const assigned = make("TaskStatus", { state: TaskState.ASSIGNED });

function taskOn(id: string, nodeId: string, host: number): Task {
  const spec = make("TaskSpec", { runtime: "process", process: make("ProcessSpec") });
  return anOverlayTask(id, nodeId, [on("front", `10.1.1.${host}`)], { spec, status: assigned });
}

describe("network maps, from the leader to the nodes", () => {
  let swarm: SwarmFixture;

  beforeEach(async () => {
    swarm = await SwarmFixture.open();
    await swarm.store.update((tx) => {
      tx.create("network", anOverlay("front", 1));
      tx.create("node", anOverlayNode("n1", [on("front", "10.1.2.1")]));
      tx.create("node", anOverlayNode("n2", [on("front", "10.1.2.2")]));
    });
  });

  afterEach(() => swarm.close());

  const stateOf = (id: string): TaskState =>
    swarm.store.view.task.get(id)?.status?.state ?? TaskState.NEW;

  it("announces a task to other nodes before it starts and before it stops", async () => {
    const [n1, n2] = [await swarm.node("n1"), await swarm.node("n2")];
    await Promise.all([n1.start(), n2.start()]);
    const seen: unknown[] = [];
    const task = (): { readonly serves?: boolean } | undefined =>
      n2.plane.held.get("front")?.tasks.get("t1") as { readonly serves: boolean } | undefined;
    n1.machine.hook = (step) => void seen.push([step, task()?.serves]);
    await swarm.store.update((tx) => tx.create("task", taskOn("t1", "n1", 1)));
    await eventually("the task serves everywhere", () => task()?.serves);
    assert.deepEqual(
      seen.filter((entry) => (entry as unknown[])[0] === "start"),
      [["start", false]],
    );
    const [known] = [...(n1.machine.joined.get("t1")?.interfaces ?? [])];
    assert.equal(known?.address, "10.1.1.1");
    await swarm.store.update((tx) =>
      tx.update("task", { ...tx.view.task.get("t1")!, desiredState: TaskState.SHUTDOWN }),
    );
    await eventually("the task has left the map", () => !task());
    assert.deepEqual(
      seen.filter((entry) => (entry as unknown[])[0] === "shutdown"),
      [["shutdown", false]],
    );
  });

  it("announces an unhealthy task to other nodes before stopping it", async () => {
    const [n1, n2] = [await swarm.node("n1"), await swarm.node("n2")];
    await Promise.all([n1.start(), n2.start()]);
    await swarm.store.update((tx) => tx.create("task", taskOn("t1", "n1", 1)));
    await eventually("t1 runs", () => stateOf("t1") === TaskState.RUNNING);
    const told: unknown[] = [];
    n1.machine.hook = (step) => {
      const status = swarm.store.view.task.get("t1")?.status;
      const seen = n2.plane.held.get("front")?.tasks.get("t1") as { readonly serves: boolean };
      if (step === "shutdown") told.push([status?.state, status?.err, seen.serves]);
    };
    n1.machine.sicken("t1", "its health check exited with 1");
    await eventually("t1 has failed", () => stateOf("t1") === TaskState.FAILED);
    assert.deepEqual(told, [[TaskState.RUNNING, "its health check exited with 1", false]]);
  });

  it("continues under a new leader without tearing anything down", async () => {
    const [n1, n2] = [await swarm.node("n1"), await swarm.node("n2")];
    await Promise.all([n1.start(), n2.start()]);
    await swarm.store.update((tx) => tx.create("task", taskOn("t1", "n1", 1)));
    await eventually("t1 runs", () => stateOf("t1") === TaskState.RUNNING);
    await swarm.changeLeader();
    await swarm.store.update((tx) => tx.create("task", taskOn("t2", "n2", 2)));
    await eventually("t2 is known to n1", () => n1.plane.held.get("front")?.tasks.has("t2"));
    assert.equal(n1.plane.held.get("front")?.tasks.size, 2);
    await eventually("t2 runs", () => stateOf("t2") === TaskState.RUNNING);
  });

  it("persists across a node restart without a manager, until the node leaves", async () => {
    const n1 = await swarm.node("n1");
    await n1.start();
    await swarm.store.update((tx) => tx.create("task", taskOn("t1", "n1", 1)));
    await eventually("t1 runs", () => n1.plane.held.get("front")?.tasks.has("t1"));
    await n1.stop();
    await swarm.endLeadership();
    const plane = new FakeDataPlane();
    await n1.start(plane);
    await eventually("the node knows its maps", () => plane.held.get("front")?.tasks.has("t1"));
    await n1.leave();
    assert.equal(plane.isCleared, true);
  });

  it("checks the node's networks when its engine reconnects", async () => {
    const n1 = await swarm.node("n1");
    await n1.start();
    await eventually("the node listens", () => n1.machine.engineListeners.size === 1);
    for (const listener of n1.machine.engineListeners) listener();
    assert.equal(n1.plane.reviewed, 1);
    await n1.stop();
    assert.equal(n1.machine.engineListeners.size, 0);
  });

  it("runs tasks under a leader that serves no maps", async () => {
    const old = await SwarmFixture.open({ hasMaps: false });
    try {
      await old.store.update((tx) => {
        tx.create("node", anOverlayNode("n1", []));
        tx.create("task", { ...taskOn("t1", "n1", 1), networks: [] });
      });
      const n1 = await old.node("n1");
      await n1.start();
      const state = (): TaskState => old.store.view.task.get("t1")?.status?.state ?? TaskState.NEW;
      await eventually("t1 runs", () => state() === TaskState.RUNNING);
      assert.equal(n1.plane.followed, 0);
    } finally {
      await old.close();
    }
  });
});
