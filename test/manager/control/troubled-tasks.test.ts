import assert from "node:assert/strict";
import { SeededRandom } from "../../../lib/random.ts";
import { troubled } from "../../../manager/control/troubled-tasks.ts";
import { Store } from "../../../manager/store/store.ts";
import { make } from "../../../proto/codec.ts";
import { TaskState } from "../../../proto/generated.ts";
import { LocalRaft } from "../../fakes/local-raft.ts";
import { aNode, aService, aTask } from "../../fakes/objects.ts";
import { SimClock } from "../../fakes/sim-clock.ts";

describe("the tasks that the doctor reads", () => {
  it("include one that runs with outdated options of a volume", async () => {
    const store = new Store({ clock: new SimClock(), random: new SeededRandom("troubled") });
    store.attach(new LocalRaft(store));
    const web = aService("web", { replicas: 2 });
    const tasks = [[], ["share"]].map((outdatedVolumes, at) => {
      const container = make("ContainerStatus", { outdatedVolumes });
      const status = make("TaskStatus", { state: TaskState.RUNNING, container });
      return aTask(`t${at}`, web, { slot: at + 1, nodeId: "node1", status });
    });
    await store.update((tx) => {
      tx.create("node", aNode("node1"));
      tx.create("service", web);
      for (const task of tasks) tx.create("task", task);
    });
    assert.deepEqual(tasks.map(troubled(() => store.view)), [false, true]);
  });
});
