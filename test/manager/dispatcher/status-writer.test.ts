import assert from "node:assert/strict";
import type { DispatcherModules } from "../../../manager/dispatcher/options.ts";
import { StatusWriter } from "../../../manager/dispatcher/status-writer.ts";
import { make } from "../../../proto/codec.ts";
import { NodeRole, TaskState } from "../../../proto/generated.ts";
import { STORABLE } from "../../../proto/storable.ts";
import { aNode, aService, aTask } from "../../fakes/objects.ts";
import { Harness } from "../orchestrator/harness.ts";

describe("the writer of statuses", () => {
  it("lets only a node that can tell a shutdown from an exit complete a service without a restart policy", async () => {
    const harness = await Harness.open({ loops: [] });
    await harness.stop();
    const { store, clock } = harness;
    const annotations = make("Annotations", { name: "web", labels: { "skep.compose": "true" } });
    const service = aService("web", { spec: { annotations } });
    const nodes = { older: [], newer: ["own-exits"] };
    await store.update((tx) => {
      tx.create("service", service);
      for (const [id, features] of Object.entries(nodes)) {
        tx.create("node", aNode(id, { description: make("NodeDescription", { features }) }));
        tx.create("task", aTask(id, service, { nodeId: id, serviceAnnotations: annotations }));
      }
    });
    const writer = new StatusWriter("node1", { store, clock } as unknown as DispatcherModules);
    const status = make("TaskStatus", { state: TaskState.COMPLETE });
    await writer.report(Object.keys(nodes).map((taskId) => ({ taskId, status })));
    assert.deepEqual(
      Object.keys(nodes).map((id) => store.view.task.get(id)?.status?.state),
      [TaskState.SHUTDOWN, TaskState.COMPLETE],
    );
  });

  it("stores a task's image volumes once the last manager is upgraded, without a new report", async () => {
    const harness = await Harness.open({ loops: [] });
    await harness.stop();
    const { store, raft, clock } = harness;
    const storable = STORABLE.replace(" ContainerStatus.507", "");
    const description = make("NodeDescription", { storable });
    const service = aService("db");
    raft.members = [
      { id: 2, nodeId: "older", addr: "", controlAddr: "", learner: false, reachable: true },
    ];
    await store.update((tx) => {
      tx.create("node", aNode("older", { role: NodeRole.MANAGER, description }));
      tx.create("service", service);
      tx.create("task", aTask("t1", service, { nodeId: "node1" }));
    });
    const writer = new StatusWriter("node1", { store, clock } as unknown as DispatcherModules);
    const container = make("ContainerStatus", { imageVolumes: ["rows"] });
    const status = make("TaskStatus", { state: TaskState.RUNNING, container });
    await writer.report([{ taskId: "t1", status }]);
    const stored = async (): Promise<unknown> => {
      writer.complete();
      await clock.advance(1_000);
      return store.view.task.get("t1")?.status?.container?.imageVolumes;
    };
    assert.deepEqual(await stored(), []);
    const sinceMs = store.view.task.get("t1")?.status?.appliedAtMs;
    await harness.changeNode("older", (node) => ({
      ...node,
      description: { ...description, storable: STORABLE },
    }));
    assert.deepEqual(await stored(), ["rows"]);
    assert.equal(store.view.task.get("t1")?.status?.appliedAtMs, sinceMs);
  });
});
