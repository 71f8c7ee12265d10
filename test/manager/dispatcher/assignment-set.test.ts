import assert from "node:assert/strict";
import * as fc from "fast-check";
import { systemClock } from "../../../lib/clock.ts";
import { SeededRandom } from "../../../lib/random.ts";
import { AssignmentSet } from "../../../manager/dispatcher/assignment-set.ts";
import { Store } from "../../../manager/store/store.ts";
import { resumeDigest } from "../../../proto/assignment-digest.ts";
import { make } from "../../../proto/codec.ts";
import {
  AssignmentChangeAction,
  AssignmentsMessageType,
  TaskState,
  type AssignmentsMessage,
} from "../../../proto/generated.ts";
import { Assignments } from "../../../worker/agent/assignments.ts";
import { LocalRaft } from "../../fakes/local-raft.ts";
import { aNode, aSecret, aService, aTask } from "../../fakes/objects.ts";

const status = (state: TaskState) => make("TaskStatus", { state });

/** Formats changes in order: `+task/t1`, `-secret/s1` … */
function summary(message: AssignmentsMessage | undefined): readonly string[] {
  return (message?.changes ?? []).map(({ action, assignment }) => {
    const sign = action === AssignmentChangeAction.REMOVE ? "-" : "+";
    const item = assignment!.item!;
    return `${sign}${item}/${(assignment as unknown as Record<string, { id: string }>)[item]!.id}`;
  });
}

async function openStore() {
  const store = new Store({ clock: systemClock, random: new SeededRandom("store") });
  store.attach(new LocalRaft(store));
  const container = make("ContainerSpec", {
    image: "busybox",
    secrets: [make("SecretReference", { secretId: "sec", secretName: "sec" })],
  });
  const service = aService("web", {
    spec: { task: make("TaskSpec", { runtime: "container", container }) },
  });
  const assigned = { nodeId: "n1", status: status(TaskState.ASSIGNED) };
  await store.update((tx) => {
    tx.create("secret", aSecret("sec"));
    tx.create("service", service);
    tx.create("task", aTask("t1", service, assigned));
    tx.create("task", aTask("waiting", service, { nodeId: "n1" }));
    tx.create("task", aTask("elsewhere", service, { ...assigned, nodeId: "n2" }));
  });
  return store;
}

describe("assignment set", () => {
  it("starts with all assigned tasks, preceded by their dependencies", async () => {
    const store = await openStore();
    const first = new AssignmentSet("n1").complete(store.view);
    assert.equal(first.type, AssignmentsMessageType.COMPLETE);
    assert.deepEqual(summary(first), ["+secret/sec", "+task/t1"]);
    assert.deepEqual([first.appliesTo, first.resultsIn], [0, 1]);
  });

  it("resumes without the tasks that a node has, and then sends their changes", async () => {
    const store = await openStore();
    const held = [store.view.task.get("t1")!];
    const [set, node] = [new AssignmentSet("n1"), new Assignments()];
    const first = set.complete(store.view, resumeDigest(held));
    assert.deepEqual(summary(first), ["+secret/sec"]);
    assert.deepEqual(node.apply(first, held), {
      complete: false,
      updated: [],
      removed: [],
      volumes: [],
    });
    await store.update((tx) =>
      tx.update("task", { ...held[0]!, desiredState: TaskState.SHUTDOWN }),
    );
    assert.deepEqual(
      node.apply(set.incremental(store.view)!).updated.map(({ id }) => id),
      ["t1"],
    );
  });

  it("sends everything if a task, its desired state or its status differs", async () => {
    const { view } = await openStore();
    const task = view.task.get("t1")!;
    for (const held of [
      [],
      [task, { ...task, id: "t2" }],
      [{ ...task, desiredState: TaskState.READY }],
      [{ ...task, status: status(TaskState.RUNNING) }],
    ])
      assert.equal(
        new AssignmentSet("n1").complete(view, resumeDigest(held)).type,
        AssignmentsMessageType.COMPLETE,
      );
  });

  it("sends the secrets of a sidecar", async () => {
    const store = await openStore();
    const secrets = [make("SecretReference", { secretId: "sec" })];
    const sidecars = [make("ExtraContainer", { container: make("ContainerSpec", { secrets }) })];
    const spec = make("TaskSpec", {
      runtime: "container",
      container: make("ContainerSpec"),
      sidecars,
    });
    await store.update((tx) => {
      for (const id of ["t1", "elsewhere"]) tx.update("task", { ...tx.view.task.get(id)!, spec });
    });
    const message = new AssignmentSet("n1").complete(store.view);
    assert.deepEqual(summary(message), ["+secret/sec", "+task/t1"]);
  });

  it("does not echo an agent's status reports", async () => {
    const store = await openStore();
    const set = new AssignmentSet("n1");
    set.complete(store.view);
    await store.update((tx) => {
      const task = tx.view.task.get("t1")!;
      tx.update("task", { ...task, status: status(TaskState.RUNNING) });
    });
    assert.equal(set.incremental(store.view), undefined);
  });

  it("removes deleted tasks, and a secret with its last task", async () => {
    const store = await openStore();
    const set = new AssignmentSet("n1");
    set.complete(store.view);
    await store.update((tx) => {
      const task = tx.view.task.get("t1")!;
      tx.update("task", { ...task, desiredState: TaskState.REMOVE });
    });
    assert.deepEqual(summary(set.incremental(store.view)), ["+task/t1", "-secret/sec"]);
    await store.update((tx) => tx.remove("task", tx.view.task.get("t1")!));
    const last = set.incremental(store.view);
    assert.deepEqual(summary(last), ["-task/t1"]);
    assert.equal(last?.hash, "0".repeat(16));
    assert.deepEqual([last?.appliesTo, last?.resultsIn], [2, 3]);
  });

  it("sends the same changes with or without a list of changed tasks", async () => {
    const step = fc.record({
      id: fc.constantFrom("t1", "a", "b", "c"),
      nodeId: fc.constantFrom("n1", "n1", "n2"),
      state: fc.constantFrom(TaskState.PENDING, TaskState.ASSIGNED, TaskState.RUNNING),
      desiredState: fc.constantFrom(TaskState.RUNNING, TaskState.SHUTDOWN),
      gone: fc.constantFrom(false, false, true),
    });
    await fc.assert(
      fc.property(fc.array(step, { maxLength: 20 }), async (steps) => {
        const store = await openStore();
        await store.update((tx) => ["n1", "n2"].forEach((id) => tx.create("node", aNode(id))));
        const [asking, knowing] = [new AssignmentSet("n1"), new AssignmentSet("n1")];
        for (const set of [asking, knowing]) set.complete(store.view);
        const changed = new Set<string>();
        store.onCommit(({ events }) => events.forEach(({ object }) => changed.add(object.id)));
        for (const { id, gone, state, ...rest } of steps) {
          await store.update((tx) => {
            const old = tx.view.task.get(id);
            const task = { ...(old ?? aTask(id, null)), ...rest, status: status(state) };
            if (!old) tx.create("task", task);
            else if (gone) tx.remove("task", old);
            else tx.update("task", task);
          });
          const told = knowing.incremental(store.view, changed);
          assert.deepEqual(told, asking.incremental(store.view));
          changed.clear();
        }
      }),
    );
  });
});
