import assert from "node:assert/strict";
import * as fc from "fast-check";
import { SwarmError } from "../../../lib/errors.ts";
import { make } from "../../../proto/codec.ts";
import { Interruption, RestartPolicyCondition, TaskState } from "../../../proto/generated.ts";
import {
  asEndOf,
  exited,
  failed,
  isClearable,
  nextStep,
  STALL_MS,
  succeeded,
} from "../../../worker/agent/task-machine.ts";
import { interrupted } from "../../../worker/runtime/interruption.ts";

/** Follows a task whose every step succeeds; returns the status messages. */
function follow(start: TaskState, desired: TaskState): { state: TaskState; messages: string[] } {
  const messages: string[] = [];
  let state = start;
  for (;;) {
    const step = nextStep(state, desired);
    if (step.kind === "none") return { state, messages };
    const to =
      step.kind === "advance"
        ? step.to
        : step.kind === "wait"
          ? exited({ code: 0, error: "" })
          : succeeded(step.kind);
    assert.ok(to.state > state, "observed states only grow");
    state = to.state;
    messages.push(to.message);
  }
}

describe("task machine", () => {
  it("takes a new task through every state to completion", () => {
    assert.deepEqual(follow(TaskState.ASSIGNED, TaskState.RUNNING), {
      state: TaskState.COMPLETE,
      messages: ["accepted", "preparing", "prepared", "starting", "started", "finished"],
    });
  });

  it("prepares but does not start a task whose desired state is ready", () => {
    assert.deepEqual(follow(TaskState.ASSIGNED, TaskState.READY), {
      state: TaskState.READY,
      messages: ["accepted", "preparing", "prepared"],
    });
  });

  it("shuts a task down from any non-terminal state", () => {
    for (const state of [TaskState.ASSIGNED, TaskState.PREPARING, TaskState.RUNNING]) {
      for (const desired of [TaskState.SHUTDOWN, TaskState.REMOVE]) {
        assert.deepEqual(follow(state, desired), {
          state: TaskState.SHUTDOWN,
          messages: ["shutdown"],
        });
      }
    }
  });

  it("leaves a terminated task alone", async () => {
    const ended = [TaskState.COMPLETE, TaskState.SHUTDOWN, TaskState.FAILED, TaskState.REJECTED];
    await fc.assert(
      fc.property(
        fc.constantFrom(...ended),
        fc.constantFrom(...Object.values(TaskState)),
        (state, desired) => assert.equal(nextStep(state, desired).kind, "none"),
      ),
    );
  });

  it("cleans up only terminated tasks whose desired state is remove", () => {
    assert.ok(isClearable(TaskState.SHUTDOWN, TaskState.REMOVE));
    assert.ok(isClearable(TaskState.FAILED, TaskState.REMOVE));
    assert.ok(!isClearable(TaskState.RUNNING, TaskState.REMOVE));
    assert.ok(!isClearable(TaskState.FAILED, TaskState.SHUTDOWN));
  });

  it("always reaches a stable state, and never moves backwards", async () => {
    const states = Object.values(TaskState);
    await fc.assert(
      fc.property(fc.constantFrom(...states), fc.constantFrom(...states), (state, desired) => {
        assert.ok(follow(state, desired).state >= state);
      }),
    );
  });

  it("waits for a job's task although its desired state is complete", () => {
    assert.equal(nextStep(TaskState.RUNNING, TaskState.COMPLETE).kind, "wait");
  });

  it("rejects before STARTING and fails from there on", () => {
    const error = new SwarmError("invalid", "no such user");
    const at = (state: TaskState) => failed({ state, message: "m", err: "" }, error);
    assert.deepEqual(at(TaskState.PREPARING), {
      state: TaskState.REJECTED,
      message: "m",
      err: "no such user",
      retry: false,
    });
    assert.equal(at(TaskState.READY).state, TaskState.REJECTED);
    assert.equal(at(TaskState.STARTING).state, TaskState.FAILED);
    assert.equal(at(TaskState.RUNNING).state, TaskState.FAILED);
  });

  it("keeps the state on a temporary error and reports the reason", () => {
    const error = new SwarmError("unavailable", "engine is away");
    const now = { state: TaskState.PREPARING, message: "preparing", err: "" };
    assert.deepEqual(failed(now, error), { ...now, err: "engine is away", retry: true });
  });

  it("treats any exit other than a clean zero as a failure", () => {
    assert.equal(exited({ code: 0, error: "" }).state, TaskState.COMPLETE);
    assert.equal(exited({ code: 3, error: "" }).err, "task: non-zero exit (3)");
    const unhealthy = exited({ code: 0, error: "unhealthy container" });
    assert.equal(unhealthy.state, TaskState.FAILED);
    assert.equal(unhealthy.err, "task: non-zero exit (0): unhealthy container");
  });
});

describe("a task whose program is not at fault", () => {
  const at = (state: TaskState) => ({ state, message: "", err: "" });
  const later = new SwarmError("unavailable", "the volume is not published yet");

  it("is abandoned if it stalls before running, but never while running", () => {
    assert.equal(failed(at(TaskState.PREPARING), later, STALL_MS - 1).retry, true);
    const { state, interruption } = failed(at(TaskState.PREPARING), later, STALL_MS);
    assert.deepEqual([state, interruption], [TaskState.REJECTED, Interruption.STALLED]);
    const late = interrupted(Interruption.STALLED, "no answer", "deadline");
    assert.equal(failed(at(TaskState.STARTING), late).state, TaskState.FAILED);
    assert.equal(failed(at(TaskState.RUNNING), late, STALL_MS).retry, true);
  });

  it("does not count as failed if its node stopped it, unless it is a job that must not run twice", () => {
    const to = failed(at(TaskState.RUNNING), interrupted(Interruption.NODE, "stopped"));
    const spec = make("TaskSpec", {
      restart: make("RestartPolicy", { condition: RestartPolicyCondition.NONE }),
    });
    const end = (desiredState: TaskState, from: TaskState) =>
      asEndOf(make("Task", { spec, desiredState }), from, to).state;
    assert.equal(end(TaskState.RUNNING, TaskState.RUNNING), TaskState.SHUTDOWN);
    assert.equal(end(TaskState.COMPLETE, TaskState.PREPARING), TaskState.SHUTDOWN);
    assert.equal(end(TaskState.COMPLETE, TaskState.RUNNING), TaskState.FAILED);
    const job = make("Task", { spec, desiredState: TaskState.COMPLETE });
    assert.equal(asEndOf(job, TaskState.STARTING, to).state, TaskState.FAILED);
    const refused = { ...to, neverRan: true };
    assert.equal(asEndOf(job, TaskState.STARTING, refused).state, TaskState.SHUTDOWN);
  });
});
