import assert from "node:assert/strict";
import { NO_FACTS } from "../../../manager/scheduler/cluster-facts.ts";
import { NodeSet } from "../../../manager/scheduler/node-set.ts";
import { Pipeline } from "../../../manager/scheduler/pipeline.ts";
import { needsRoomOfPredecessor } from "../../../manager/scheduler/predecessor.ts";
import { TaskState, type Task } from "../../../proto/generated.ts";
import { sizedNode, sizedService, tasksOf } from "./cases.ts";

describe("checking whether a task needs the resources of its predecessors", () => {
  it("leaves the load of a node with two predecessors unchanged", () => {
    const [task] = tasksOf(sizedService("web", { cpus: 1 }), 1) as [Task];
    const status = { ...task.status!, state: TaskState.RUNNING };
    const before = ["a", "b"].map((id) => ({ ...task, id, nodeId: "n1", status }));
    const nodes = new NodeSet({ ...NO_FACTS, slotOf: () => [...before, task] });
    nodes.putNode(sizedNode("n1", 2, 8), before);
    assert.ok(needsRoomOfPredecessor(task, new Pipeline(task), nodes));
    const { tasks, freeCpu } = nodes.get("n1")!;
    assert.deepEqual([tasks.length, freeCpu], [2, 0]);
  });
});
