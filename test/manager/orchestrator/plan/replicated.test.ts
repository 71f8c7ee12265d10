import assert from "node:assert/strict";
import { timelineAt } from "../../../fakes/timeline.ts";
import { isLost } from "../../../../model/task-state.ts";
import * as fc from "fast-check";
import { dirtyTest } from "../../../../model/up-to-date.ts";
import { Draft } from "../../../../manager/orchestrator/plan/draft.ts";
import { planReplicated, bySeniority } from "../../../../manager/orchestrator/plan/replicated.ts";
import type { ServiceContext } from "../../../../manager/orchestrator/plan/service-context.ts";
import { BY_NUMBER, groupTasks, type Slot } from "../../../../manager/orchestrator/plan/slot.ts";
import { unsorted } from "../../../../manager/orchestrator/plan/steady.ts";
import { hasEnded, isWanted } from "../../../../model/task-state.ts";
import { make } from "../../../../proto/codec.ts";
import {
  NodeAvailability,
  NodeState,
  TaskState,
  type Node,
  type Service,
  type Task,
} from "../../../../proto/generated.ts";
import { aNode, aService, aTask } from "../../../fakes/objects.ts";
import { noVolumes } from "./no-volumes.ts";

const NOW = 1_700_000_000_000;

const nodes = new Map<string, Node>(
  [
    aNode("up1"),
    aNode("up2"),
    aNode("down", { status: make("NodeStatus", { state: NodeState.DOWN }) }),
    aNode("drained", { spec: make("NodeSpec", { availability: NodeAvailability.DRAIN }) }),
  ].map((node) => [node.id, node]),
);

const contextOf = (service: Service, now = NOW): ServiceContext => {
  const node = (id: string) => nodes.get(id);
  return {
    service,
    cluster: undefined,
    now,
    timeline: timelineAt(now),
    node,
    isDirty: dirtyTest(service, node),
    dependencyWait: "",
    refusal: () => "",
    previousSpecContext: undefined,
    isGivenUp: (id: string) => isLost(node(id)),
    storedIn: () => [],
    evictionDelays: () => new Map(),
    ...noVolumes(service),
  };
};

/** Any set of tasks that a service could have: any states, nodes, slots and versions. */
const someTasks = (service: Service): fc.Arbitrary<readonly Task[]> =>
  fc
    .array(
      fc.record({
        slot: fc.integer({ min: 1, max: 8 }),
        state: fc.constantFrom(...Object.values(TaskState).filter((s) => s !== TaskState.REMOVE)),
        desiredState: fc.constantFrom(
          TaskState.READY,
          TaskState.RUNNING,
          TaskState.RUNNING,
          TaskState.SHUTDOWN,
          TaskState.REMOVE,
        ),
        nodeId: fc.constantFrom("up1", "up2", "down", "drained", "gone"),
        age: fc.integer({ min: 0, max: 100_000 }),
        old: fc.boolean(),
      }),
      { maxLength: 20 },
    )
    .map((rows) =>
      rows.map(({ slot, state, desiredState, nodeId, age, old }, at) => {
        const time = NOW - age;
        return aTask(`task${at}`, service, {
          slot,
          desiredState,
          nodeId: state < TaskState.ASSIGNED ? "" : nodeId,
          specVersion: { index: old ? 0 : 1 },
          spec: old ? make("TaskSpec", { forceUpdate: 7 }) : (service.spec?.task ?? null),
          meta: make("Meta", { createdAtMs: time, version: { index: at + 1 } }),
          status: make("TaskStatus", { state, appliedAtMs: time, timestampMs: time }),
        });
      }),
    );

interface Outcome {
  readonly service: Service;
  readonly tasks: readonly Task[];
  readonly draft: Draft;
}

/** One run of the plan, and the state after its transaction. */
function run(service: Service, tasks: readonly Task[], now = NOW): Outcome {
  const draft = new Draft(Infinity);
  const slots = groupTasks(tasks, BY_NUMBER);
  const table = { slots, firstGap: 1, ...unsorted([...slots.values()]) };
  planReplicated(contextOf(service, now), table, draft);
  const after = new Map(tasks.map((task) => [task.id, task]));
  for (const task of draft.updates) after.set(task.id, task);
  for (const task of draft.removals) after.delete(task.id);
  let made = 0;
  for (const task of draft.creates) {
    const id = `new${now}-${made++}`;
    after.set(id, { ...task, id, meta: make("Meta", { createdAtMs: now }) });
  }
  const [changed] = draft.services;
  return { service: changed ?? service, tasks: [...after.values()], draft };
}

const slotsOf = (tasks: readonly Task[]): Slot[] => [...groupTasks(tasks, BY_NUMBER).values()];

const replicas = fc.integer({ min: 0, max: 10 });
const cases = replicas.chain((count) => {
  const service = aService("web", { replicas: count });
  return someTasks(service).map((tasks) => ({ service, tasks, count }));
});

describe("plan of a replicated service", () => {
  it("is idempotent: planning again changes nothing", async () => {
    await fc.assert(
      fc.property(cases, ({ service, tasks }) => {
        const first = run(service, tasks);
        const second = run(first.service, first.tasks);
        assert.equal(second.draft.size, 0);
      }),
    );
  });

  it("gives a waiting task a reason that is stable across plans", () => {
    const service = aService("web", { replicas: 1 });
    const waiting = (id: string, state: TaskState, nodeId: string): Task =>
      aTask(id, service, {
        slot: 1,
        desiredState: TaskState.READY,
        nodeId,
        meta: make("Meta", { createdAtMs: NOW - 60_000 }),
        status: make("TaskStatus", { state }),
      });
    const outdated = { spec: make("TaskSpec", { forceUpdate: 7 }), specVersion: { index: 0 } };
    const first = run(service, [
      { ...waiting("task0", TaskState.ASSIGNED, "up1"), ...outdated },
      waiting("task1", TaskState.PREPARING, "drained"),
      waiting("task2", TaskState.NEW, ""),
    ]);
    const reasons = first.tasks.map(({ origin }) => origin?.reason ?? "");
    assert.match(reasons.join(), /waits until task task\d has stopped/);
    assert.equal(run(first.service, first.tasks).draft.size, 0);
  });

  it("keeps one slot per replica, and no wanted task outside them", async () => {
    await fc.assert(
      fc.property(cases, ({ service, tasks, count }) => {
        const slots = slotsOf(run(service, tasks).tasks);
        assert.equal(slots.filter((slot) => slot.wanted.length > 0).length, count);
      }),
    );
  });

  it("only raises desired states, and never changes observed states", async () => {
    await fc.assert(
      fc.property(cases, ({ service, tasks }) => {
        const before = new Map(tasks.map((task) => [task.id, task]));
        for (const task of run(service, tasks).draft.updates) {
          const old = before.get(task.id);
          assert((old?.desiredState ?? 0) <= task.desiredState);
          assert.equal(old?.status, task.status);
          assert.equal(old?.spec, task.spec);
        }
      }),
    );
  });

  it("starts no task while its predecessor in the slot may still run", async () => {
    await fc.assert(
      fc.property(cases, ({ service, tasks }) => {
        const after = run(service, tasks);
        for (const slot of slotsOf(after.tasks)) {
          const stopping = slot.past.some(
            (t) =>
              (t.status?.state ?? 0) >= TaskState.ASSIGNED &&
              !hasEnded(t) &&
              nodes.get(t.nodeId)?.status?.state === NodeState.READY,
          );
          for (const task of slot.wanted)
            if (stopping && task.id.startsWith("new"))
              assert.equal(task.desiredState, TaskState.READY);
        }
      }),
    );
  });

  it("leaves no wanted task on a removed or down node", async () => {
    await fc.assert(
      fc.property(cases, ({ service, tasks }) => {
        for (const task of run(service, tasks).tasks) {
          if (!isWanted(task) || task.nodeId === "") continue;
          assert.notEqual(task.nodeId, "gone");
          assert.notEqual(task.nodeId, "down");
        }
      }),
    );
  });

  it("keeps a failed task's back-off when the old task beside it ends too", () => {
    const service = aService("web", { replicas: 1 });
    const failed = (id: string, fields: Partial<Task>): Task =>
      aTask(id, service, {
        slot: 1,
        nodeId: "up1",
        status: make("TaskStatus", { state: TaskState.FAILED, appliedAtMs: NOW - 10 }),
        meta: make("Meta", { createdAtMs: NOW - 60_000, version: { index: 1 } }),
        ...fields,
      });
    const old = failed("old", {
      specVersion: { index: 0 },
      spec: make("TaskSpec", { forceUpdate: 7 }),
    });
    const fields = { notBeforeMs: NOW + 30_000, restarts: 6, quickFailures: 6 };
    const looping = failed("looping", { origin: make("TaskOrigin", fields) });
    const first = run(service, [old, looping]);
    const stored = first.tasks.map((task) => task.id).sort();
    assert.deepEqual(stored, ["looping", "old"], "nothing is made before its time");
    const later = run(first.service, first.tasks, fields.notBeforeMs);
    const made = later.tasks.find(({ id }) => id.startsWith("new"));
    assert.equal(made?.origin?.quickFailures, 7);
  });

  it("starts a task whose delay was set by a leader with a clock a day ahead", () => {
    const service = aService("web", { replicas: 1 });
    const ready = aTask("ready", service, {
      slot: 1,
      nodeId: "up1",
      desiredState: TaskState.READY,
      status: make("TaskStatus", { state: TaskState.READY }),
      origin: make("TaskOrigin", { notBeforeMs: NOW + 86_400_000, restarts: 1, quickFailures: 1 }),
    });
    const [task] = run(service, [ready]).tasks;
    assert.equal(task?.desiredState, TaskState.RUNNING);
  });

  it("scales down the fullest nodes first, highest ordinal first", async () => {
    const service = aService("web", { replicas: 0 });
    const placed = fc.array(fc.constantFrom("up1", "up2", "up3"), { minLength: 1, maxLength: 30 });
    await fc.assert(
      fc.property(placed, fc.integer({ min: 0, max: 30 }), (places, keep) => {
        const status = make("TaskStatus", { state: TaskState.RUNNING });
        const tasks = places.map((nodeId, at) =>
          aTask(`t${at}`, service, { slot: at + 1, nodeId, status }),
        );
        const kept = bySeniority(slotsOf(tasks)).slice(0, keep);
        const load = (node: string, slots: readonly { wanted: readonly Task[] }[]) =>
          slots.filter((slot) => slot.wanted[0]?.nodeId === node).length;
        const all = slotsOf(tasks);
        const names = ["up1", "up2", "up3"];
        const lost = names.filter((node) => load(node, kept) < load(node, all));
        const most = Math.max(...names.map((node) => load(node, kept)));
        for (const node of lost) assert(load(node, kept) >= most - 1);
      }),
    );
  });
});
