import assert from "node:assert/strict";
import { PendingTasks } from "../../../manager/scheduler/pending-tasks.ts";
import { NodeSet, type Opening } from "../../../manager/scheduler/node-set.ts";
import { Pipeline } from "../../../manager/scheduler/pipeline.ts";
import type { Node, Task } from "../../../proto/generated.ts";
import { sizedNode, sizedService, tasksOf, type Wish } from "./cases.ts";

describe("waiting tasks", () => {
  /** One pending task with `wish` that waits for one of `nodes`. */
  function waiting(wish: Wish, nodes: readonly Node[]) {
    const set = new NodeSet();
    for (const node of nodes) set.putNode(node, []);
    const [task] = tasksOf(sizedService("web", wish), 1) as [Task];
    const pending = new PendingTasks();
    pending.put(task);
    for (const group of pending.takeReady(new NodeSet())) {
      const pipeline = new Pipeline(task);
      pending.block(group, pipeline, pipeline.explain(set.all()), set.generation);
    }
    const wakes = (opening: Opening, node: Node): boolean => {
      set.putNode(node, []);
      for (const _ of pending.open(new Map([[node.id, opening]]), set));
      return [...pending.takeReady(new NodeSet())].length > 0;
    };
    return { task, pending, wakes };
  }

  it("are reconsidered only when a node gains room, if they lack resources", () => {
    const { wakes } = waiting({ cpus: 4 }, [sizedNode("n1", 2, 8)]);
    assert.equal(wakes("node", sizedNode("n2", 2, 8)), false);
    assert.equal(wakes("node", sizedNode("n3", 4, 8)), true);
  });

  it("are not reconsidered when tasks end, if no node matches them", () => {
    const placement = { constraints: ["node.hostname==n3"] };
    const { wakes } = waiting({ placement }, [sizedNode("n1", 2, 8)]);
    assert.equal(wakes("room", sizedNode("n3", 2, 8)), false);
    assert.equal(wakes("node", sizedNode("n3", 2, 8)), true);
  });

  it("wait only for their node, if it is preassigned", () => {
    const { task, pending } = waiting({}, []);
    const given = { ...task, id: "given", nodeId: "n1" };
    pending.put(given);
    assert.deepEqual([...pending.takeGiven()], [given]);
    pending.waitForNode(given);
    const open = (id: string) => {
      for (const _ of pending.open(new Map([[id, "room"]]), new NodeSet()));
      return [...pending.takeGiven()];
    };
    assert.deepEqual(open("n2"), []);
    assert.deepEqual(open("n1"), [given]);
  });

  it("are not reconsidered when only their wait reason changes", () => {
    const { task, pending } = waiting({ cpus: 4 }, [sizedNode("n1", 2, 8)]);
    pending.put({ ...task, status: task.status && { ...task.status, err: "no suitable node" } });
    assert.deepEqual([...pending.takeReady(new NodeSet())], []);
    pending.put({ ...task, id: "another" });
    assert.deepEqual([...pending.takeReady(new NodeSet())].length, 1);
  });
});
