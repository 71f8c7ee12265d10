import assert from "node:assert/strict";
import { FILTERS } from "../../manager/scheduler/filters/index.ts";
import { WAIT_REASONS, waitReason } from "../../model/wait-reason.ts";
import { make } from "../../proto/codec.ts";
import { TaskState, type Task } from "../../proto/generated.ts";
import { aService, aTask } from "../fakes/objects.ts";

describe("the reason why a task waits", () => {
  const reasonOf = (fields: Parameters<typeof aTask>[2]): string | undefined =>
    waitReason(aTask("t1", aService("web"), fields));
  const pending = (err: string, refusingFilter = ""): Pick<Task, "status"> => ({
    status: make("TaskStatus", { state: TaskState.PENDING, err, refusingFilter }),
  });

  it("is the filter that refuses most nodes", () => {
    assert.equal(reasonOf(pending("any words", "resources")), "resources");
  });

  it("is a step before scheduling, or whatever blocks the scheduler", () => {
    const status = make("TaskStatus", { state: TaskState.NEW });
    assert.equal(reasonOf({ status }), "allocator");
    assert.equal(reasonOf(pending("")), "scheduler");
    assert.equal(reasonOf(pending("no suitable node")), "scheduler");
    assert.equal(reasonOf({ ...pending("any"), blockedByPredecessor: true }), "predecessor");
    const spec = make("TaskSpec", { placement: make("Placement", { scheduler: "gang" }) });
    assert.equal(reasonOf({ ...pending(""), spec }), "external-scheduler");
  });

  it("is a restart delay or a dependency until the task may start, also on a node", () => {
    const status = make("TaskStatus", { state: TaskState.READY });
    const delayed = { status, origin: make("TaskOrigin", { notBeforeMs: 1 }) };
    const held = { status, origin: make("TaskOrigin", { held: true }) };
    assert.equal(reasonOf({ ...delayed, desiredState: TaskState.READY }), "restart-delay");
    assert.equal(reasonOf({ ...held, desiredState: TaskState.READY }), "dependency");
    assert.equal(reasonOf({ ...held, desiredState: TaskState.RUNNING }), undefined);
  });

  it("is absent for a task that should stop, and is unambiguous", () => {
    assert.equal(reasonOf({ ...pending(""), desiredState: TaskState.SHUTDOWN }), undefined);
    const all = [...WAIT_REASONS, ...FILTERS.map(({ name }) => name)];
    assert.equal(new Set(all).size, all.length);
  });
});
