import assert from "node:assert/strict";
import { SeededRandom } from "../../../lib/random.ts";
import { Placer } from "../../../manager/scheduler/placer.ts";
import { make } from "../../../proto/codec.ts";
import { PlacementStrategy, TaskState, type Task } from "../../../proto/generated.ts";
import { sizedNode, sizedService, tasksOf } from "./cases.ts";
import { type Placement } from "../../../manager/scheduler/node-set.ts";

describe("the placer", () => {
  let placer: Placer;
  let nowMs: number;

  const decide = () => {
    const random = new SeededRandom("placer");
    const options = { defaultStrategy: PlacementStrategy.SPREAD, nowMs, random };
    return [...placer.decide(options)].filter((decision) => decision !== null);
  };

  /** A task with a wait reason, for which a newer reason is already known. */
  function outdated(): Task {
    const [task] = tasksOf(sizedService("web", { cpus: 8 }), 1) as [Task];
    placer.nodes.putNode(sizedNode("n1", 2, 8), []);
    placer.note(task);
    const [told] = decide();
    assert(told && "err" in told && task.status);
    const waiting = { ...task, status: { ...task.status, err: told.err } };
    placer.note(waiting);
    nowMs += 10;
    placer.nodes.putNode(sizedNode("n2", 2, 8), []);
    placer.note({ ...waiting, id: "another" });
    decide();
    return waiting;
  }

  beforeEach(() => {
    placer = new Placer();
    nowMs = 0;
  });

  it("refreshes the reason of waiting tasks after a while", () => {
    outdated();
    assert.equal(placer.explainAtMs, 1_000);
    nowMs = 1_000;
    assert.equal(decide().length, 2);
    assert.equal(placer.explainAtMs, undefined);
  });

  it("places a waiting task as soon as a node fits, without the periodic recheck", () => {
    const [task] = tasksOf(sizedService("web", { cpus: 8 }), 1) as [Task];
    placer.nodes.putNode(sizedNode("small", 2, 8), []);
    placer.note(task);
    decide();
    placer.nodes.putNode(sizedNode("large", 8, 8), []);
    assert.deepEqual(
      decide().map((decision) => "nodeId" in decision && decision.nodeId),
      ["large"],
    );
  });

  describe("when nodes change and still refuse a task", () => {
    const ENGINE = make("NodeCondition", { type: "Runtime", reason: "engine-failing" });
    const DISK = make("NodeCondition", { type: "Disk", reason: "disk-full" });
    let index = 100;
    const report = (id: string, ...conditions: (typeof DISK)[]) => {
      const node = sizedNode(id, 2, 8);
      const meta = make("Meta", { version: make("Version", { index: index++ }) });
      placer.nodes.putNode(
        { ...node, meta, description: { ...node.description!, conditions } },
        [],
      );
    };
    const reasons = () => decide().map((decision) => "err" in decision && decision.err);

    for (const [what, change, details] of [
      ["has another condition", () => report("n1", ENGINE, DISK), " (disk not writable on 1 node)"],
      ["joins", () => report("n2", ENGINE), " (Docker Engine not working on 2 nodes)"],
      ["is removed", () => placer.nodes.removeNode("n1"), ""],
    ] as const)
      it(`updates the reason after a node ${what}`, () => {
        const [task] = tasksOf(sizedService("web", { cpus: 1 }), 1) as [Task];
        const err = "no suitable node (Docker Engine not working on 1 node)";
        report("n1", ENGINE);
        placer.note(task);
        assert.deepEqual(reasons(), [err]);
        placer.note({ ...task, status: { ...task.status!, err } });

        nowMs = 2_000;
        change();
        assert.deepEqual([reasons(), placer.explainAtMs], [[], 10_000]);
        nowMs = 10_000;
        assert.deepEqual(reasons(), [`no suitable node${details}`]);
        assert.equal(placer.explainAtMs, undefined);
      });
  });

  it("has no more work once the waiting tasks are removed", () => {
    const waiting = outdated();
    placer.remove(waiting);
    placer.remove({ ...waiting, id: "another" });
    decide();
    assert.equal(placer.explainAtMs, undefined);
  });
});

describe("an uncommitted placement", () => {
  const node = sizedNode("n1", 4, 8);
  const [task] = tasksOf(sizedService("web", { cpus: 1 }), 1) as [Task];
  const NOTHING = new Map<string, Task>();
  let placer: Placer;
  let placement: Placement;
  let written: Task;

  const load = () => {
    const info = placer.nodes.get("n1");
    return info && [info.freeCpu, info.total, [...info.tasks]];
  };

  beforeEach(() => {
    placer = new Placer();
    placer.nodes.putNode(node, []);
    placer.note(task);
    const random = new SeededRandom("placer");
    const options = { defaultStrategy: PlacementStrategy.SPREAD, nowMs: 0, random };
    const [decision] = [...placer.decide(options)].filter((each) => each !== null);
    assert(decision && "nodeId" in decision && task.status);
    placement = decision;
    const status = { ...task.status, state: TaskState.ASSIGNED };
    written = { ...task, nodeId: "n1", status };
    assert.deepEqual(load(), [3e9, 1, [task]]);
  });

  it("counts once, before and after it is written", () => {
    placer.change(written, task);
    placer.settle(placement, (id) => NOTHING.get(id));
    assert.deepEqual(load(), [3e9, 1, [written]]);
    placer.remove(written);
    assert.deepEqual(load(), [4e9, 0, []]);
  });

  it("is released when the task is removed", () => {
    placer.settle(placement, (id) => NOTHING.get(id));
    assert.deepEqual(load(), [4e9, 0, []]);
  });

  it("still counts on a node that left and came back meanwhile", () => {
    placer.nodes.removeNode("n1");
    placer.nodes.putNode(node, []);
    placer.change(written, task);
    assert.deepEqual(load(), [3e9, 1, [written]]);
  });

  it("uses the task's state at the time it is written", () => {
    placer.change({ ...written, desiredState: TaskState.SHUTDOWN }, task);
    assert.deepEqual(load()?.slice(0, 2), [3e9, 0]);
  });
});
