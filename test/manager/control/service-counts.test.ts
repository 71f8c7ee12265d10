import assert from "node:assert/strict";
import { countOf, withLostTasks } from "../../../contract/views/swarm.ts";
import { SeededRandom } from "../../../lib/random.ts";
import { countTasks } from "../../../manager/control/service-counts.ts";
import { Store } from "../../../manager/store/store.ts";
import { make } from "../../../proto/codec.ts";
import { NodeState, TaskState } from "../../../proto/generated.ts";
import * as lists from "../../fakes/lists.ts";
import { LocalRaft } from "../../fakes/local-raft.ts";
import { aNode, aService, aTask } from "../../fakes/objects.ts";
import { SimClock } from "../../fakes/sim-clock.ts";

describe("the count of running tasks", () => {
  const held = make("Absence", { held: true });
  const booting = make("Absence", { mayBeBooting: true });
  for (const [name, state, absence, count] of [
    ["ready", NodeState.READY, null, 1],
    ["not yet seen by a new leader", NodeState.READY, booting, 1],
    ["disconnected for a moment, or restarting", NodeState.DISCONNECTED, null, 1],
    ["unknown", NodeState.UNKNOWN, booting, 0],
    ["held among many silent ones", NodeState.DISCONNECTED, held, 0],
    ["down", NodeState.DOWN, null, 0],
  ] as const)
    it(`is ${count} for a task on a node that is ${name}`, async () => {
      const store = new Store({ clock: new SimClock(), random: new SeededRandom("counts") });
      store.attach(new LocalRaft(store));
      const container = make("ContainerStatus", { notReady: "503" });
      const status = make("TaskStatus", { state: TaskState.RUNNING, container });
      const services = [
        aService("db", { replicas: 1 }),
        aService("agent", { spec: { mode: "global", global: {} } }),
      ];
      await store.update((tx) => {
        tx.create("node", aNode("n1", { status: make("NodeStatus", { state, absence }) }));
        for (const service of services) {
          tx.create("service", service);
          tx.create("task", aTask(`${service.id}1`, service, { nodeId: "n1", status }));
        }
      });
      const counts = countTasks(store.view, ["db", "agent"]);
      assert.deepEqual(
        counts.flatMap(({ running, notReady }) => [running, notReady]),
        [count, count, count, count],
      );
    });

  it("wants one task of a global service on each node, also during a restart or an update", async () => {
    const store = new Store({ clock: new SimClock(), random: new SeededRandom("counts") });
    store.attach(new LocalRaft(store));
    const agent = aService("agent", { spec: { mode: "global", global: {} } });
    const desired = [
      ["restarting", TaskState.READY],
      ["updating", TaskState.RUNNING],
      ["updating", TaskState.READY],
      ["drained", TaskState.SHUTDOWN],
    ] as const;
    await store.update((tx) => {
      tx.create("service", agent);
      for (const [n, [nodeId, desiredState]] of desired.entries())
        tx.create("task", aTask(`t${n}`, agent, { nodeId, desiredState }));
    });
    assert.equal(countTasks(store.view, ["agent"])[0]?.desired, 2);
  });

  it("wants one task of a global service on each node in the dashboard too", () => {
    const web = lists.service("web");
    const agent = { ...web, Spec: { ...web.Spec, Mode: { Global: {} } } };
    const on = (NodeID: string, state: string) =>
      lists.task(state, 0, { Slot: 0, NodeID, DesiredState: state });
    const tasks = [on("restarting", "ready"), on("updating", "running"), on("updating", "ready")];
    assert.deepEqual(countOf(agent, tasks), { running: 1, goal: 2 });
  });

  it("leaves out unknown nodes in the dashboard and in swarm top too", () => {
    const running = ["ready", "disconnected", "unknown", "down"].map((state) => {
      const tasks = withLostTasks([lists.task("running", 0)], [lists.node("n1", state)]);
      return countOf(lists.service("web"), tasks).running;
    });
    assert.deepEqual(running, [1, 1, 0, 0]);
  });
});
