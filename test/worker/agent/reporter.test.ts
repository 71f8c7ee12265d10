import assert from "node:assert/strict";
import type { Clock } from "../../../lib/clock.ts";
import { make } from "../../../proto/codec.ts";
import { MountType, TaskState, type TaskStatusUpdate } from "../../../proto/generated.ts";
import { ACKNOWLEDGE_MAX_MS, Reporter } from "../../../worker/agent/reporter.ts";
import { SimClock } from "../../fakes/sim-clock.ts";

/** Time between two calls if a status is urgent. */
const REPORT_SOON_MS = 50;

const status = (state: TaskState) => make("TaskStatus", { state });
const task = (id: string, desiredState: TaskState = TaskState.RUNNING) =>
  make("Task", { id, desiredState });

/** A reporter whose calls are recorded, each as `task state` pairs. */
function open(earlyMs = 0) {
  const clock = new SimClock();
  const early: Clock = {
    now: () => clock.now(),
    monotonic: () => clock.monotonic(),
    after: (ms, fire) => clock.after(ms - earlyMs, fire),
    turn: () => clock.turn(),
  };
  const reporter = new Reporter(early);
  const calls: string[][] = [];
  const abort = new AbortController();
  const send = (updates: readonly TaskStatusUpdate[]): Promise<void> => {
    calls.push(updates.map(({ taskId, status: sent }) => `${taskId} ${sent?.state}`));
    return Promise.resolve();
  };
  const running = assert.rejects(reporter.run(send, abort.signal), /over/);
  const stop = async (): Promise<void> => {
    abort.abort(new Error("over"));
    await running;
  };
  return { clock, reporter, calls, stop };
}

describe("reporter", () => {
  it("delays progress reports for a busy leader, but not failures or awaited statuses", async () => {
    const { clock, reporter, calls, stop } = open();
    reporter.holdProgress(5_000);
    for (const id of ["a", "b"]) reporter.report(task(id), status(TaskState.STARTING));
    await clock.advance(1_000);
    assert.equal(calls.length, 0);
    reporter.report(task("b"), status(TaskState.FAILED));
    await clock.advance(0);
    assert.equal(calls.length, 1);
    reporter.report(task("c"), status(TaskState.STARTING));
    await clock.advance(1_000);
    const acknowledged = reporter.whenAcknowledged("c", new AbortController().signal);
    await clock.advance(0);
    assert.equal(calls.length, 2);
    await acknowledged;
    reporter.report(task("d"), status(TaskState.RUNNING));
    await clock.advance(2_900);
    assert.equal(calls.length, 2);
    await clock.advance(100);
    assert.equal(calls.length, 3);
    await stop();
  });

  it("tells a busy leader of a start only if it is slow, has an error or uses a volume", async () => {
    const { clock, reporter, calls, stop } = open();
    const mounts = [make("Mount", { type: MountType.VOLUME, source: "data", target: "/data" })];
    const container = make("ContainerSpec", { mounts });
    const db = { ...task("db"), spec: make("TaskSpec", { runtime: "container", container }) };
    reporter.holdProgress(100);
    for (const one of [db, ...["quick", "slow", "stuck", "gone"].map((id) => task(id))])
      for (const state of [TaskState.PREPARING, TaskState.STARTING])
        reporter.report(one, status(state));
    reporter.report(task("stuck"), { ...status(TaskState.STARTING), err: "no address" });
    reporter.forget("gone");
    await clock.advance(1_000);
    reporter.report(task("quick"), status(TaskState.RUNNING));
    await clock.advance(8_900);
    assert.deepEqual(calls.splice(0), [
      [`db ${TaskState.STARTING}`, `stuck ${TaskState.STARTING}`],
      [`quick ${TaskState.RUNNING}`],
    ]);
    assert.equal(reporter.isAcknowledged, false);
    await clock.advance(100);
    assert.deepEqual(calls, [[`slow ${TaskState.STARTING}`]]);
    assert.equal(reporter.isAcknowledged, true);
    reporter.report(task("late"), status(TaskState.STARTING));
    await stop();
    assert.equal(clock.pending, 0);
  });

  it("reports immediately after an idle period, and batches what follows soon after", async () => {
    const { clock, reporter, calls, stop } = open();
    reporter.report(task("a"), status(TaskState.STARTING));
    await clock.advance(0);
    assert.deepEqual(calls, [[`a ${TaskState.STARTING}`]]);
    for (const id of ["b", "c"]) {
      reporter.report(task(id), status(TaskState.STARTING));
      await clock.advance(10);
    }
    reporter.report(task("b"), status(TaskState.FAILED));
    await clock.advance(10);
    assert.equal(calls.length, 1);
    await clock.advance(20);
    assert.deepEqual(calls[1], [`b ${TaskState.FAILED}`, `c ${TaskState.STARTING}`]);
    await clock.advance(1_000);
    reporter.report(task("c"), status(TaskState.RUNNING));
    await clock.advance(0);
    assert.deepEqual(calls[2], [`c ${TaskState.RUNNING}`]);
    await stop();
  });

  it("signals when the managers have acknowledged a task's latest status, with a timeout", async () => {
    const { clock, reporter, calls, stop } = open();
    const signal = new AbortController().signal;
    let heard = 0;
    const wait = (): Promise<void> =>
      reporter.whenAcknowledged("a", signal).then(() => {
        heard++;
      });
    await wait();
    reporter.report(task("b"), status(TaskState.STARTING));
    await clock.advance(0);
    reporter.report(task("a"), { ...status(TaskState.RUNNING), err: "unhealthy" });
    const told = wait();
    await clock.advance(0);
    assert.equal(heard, 1);
    await clock.advance(REPORT_SOON_MS);
    await told;
    assert.equal(calls.length, 2, "it does not wait for tasks on their way");
    await stop();
    reporter.report(task("a"), status(TaskState.FAILED));
    const late = wait();
    await clock.advance(ACKNOWLEDGE_MAX_MS - 1);
    assert.equal(heard, 2);
    await clock.advance(1);
    await late;
  });

  it("batches starting tasks for longer, until the last one runs", async () => {
    const { clock, reporter, calls, stop } = open();
    reporter.report(task("a"), status(TaskState.ACCEPTED));
    await clock.advance(0);
    reporter.report(task("a"), status(TaskState.STARTING));
    reporter.report(task("b"), status(TaskState.PREPARING));
    await clock.advance(240);
    assert.equal(calls.length, 1);
    await clock.advance(10);
    assert.deepEqual(calls[1], [`a ${TaskState.STARTING}`, `b ${TaskState.PREPARING}`]);
    reporter.report(task("b"), status(TaskState.STARTING));
    await clock.advance(100);
    reporter.report(task("a"), status(TaskState.RUNNING));
    await clock.advance(100);
    assert.equal(calls.length, 2);
    reporter.report(task("b"), status(TaskState.RUNNING));
    await clock.advance(0);
    assert.deepEqual(calls[2], [`b ${TaskState.RUNNING}`, `a ${TaskState.RUNNING}`]);
    assert.equal(clock.pending, 1, "the wait that was cut short has no timer left");
    await stop();
  });

  it("does not wait for tasks that have reached their desired state or are gone", async () => {
    const { clock, reporter, calls, stop } = open();
    reporter.report(task("a", TaskState.READY), status(TaskState.READY));
    reporter.report(task("b"), status(TaskState.STARTING));
    reporter.report(task("c"), status(TaskState.STARTING));
    await clock.advance(60);
    assert.equal(calls.length, 1);
    reporter.forget("b");
    reporter.report(task("c"), status(TaskState.RUNNING));
    await clock.advance(0);
    assert.deepEqual(calls[1], [`c ${TaskState.RUNNING}`]);
    await stop();
  });

  it("reports a shutdown immediately, but batches those of removed tasks", async () => {
    const { clock, reporter, calls, stop } = open();
    reporter.report(task("a", TaskState.REMOVE), status(TaskState.SHUTDOWN));
    await clock.advance(60);
    reporter.report(task("b", TaskState.REMOVE), status(TaskState.SHUTDOWN));
    await clock.advance(100);
    assert.deepEqual(calls, [[`a ${TaskState.SHUTDOWN}`]]);
    reporter.report(task("c", TaskState.SHUTDOWN), status(TaskState.SHUTDOWN));
    await clock.advance(0);
    assert.deepEqual(calls[1], [`b ${TaskState.SHUTDOWN}`, `c ${TaskState.SHUTDOWN}`]);
    reporter.report(task("d", TaskState.REMOVE), status(TaskState.SHUTDOWN));
    await clock.advance(250);
    assert.deepEqual(calls[2], [`d ${TaskState.SHUTDOWN}`]);
    await stop();
  });

  it("stops reporting a forgotten task, and can be stopped while batching", async () => {
    const { clock, reporter, calls, stop } = open();
    reporter.report(task("a"), status(TaskState.RUNNING));
    await clock.advance(0);
    reporter.report(task("a"), status(TaskState.SHUTDOWN));
    reporter.forget("a");
    await clock.advance(1_000);
    assert.equal(calls.length, 1);
    reporter.report(task("b"), status(TaskState.RUNNING));
    await clock.advance(0);
    await stop();
  });

  it("flushes a batch even if timers fire slightly early", async () => {
    const { clock, reporter, calls, stop } = open(0.5);
    reporter.report(task("a"), status(TaskState.ACCEPTED));
    await clock.advance(0);
    reporter.report(task("a"), status(TaskState.READY));
    await clock.advance(1_000);
    assert.deepEqual(calls[1], [`a ${TaskState.READY}`]);
    await stop();
  });

  it("can be stopped while waiting with an empty batch", async () => {
    const { clock, reporter, stop } = open();
    reporter.report(task("a"), status(TaskState.RUNNING));
    await clock.advance(100);
    await stop();
    assert.equal(clock.pending, 0);
  });

  it("resends the statuses of a failed call in the next session", async () => {
    const clock = new SimClock();
    const reporter = new Reporter(clock);
    const { signal } = new AbortController();
    reporter.report(task("a"), status(TaskState.STARTING));
    reporter.report(task("b"), status(TaskState.STARTING));
    const lost = reporter.run(() => {
      reporter.report(task("b"), status(TaskState.RUNNING));
      return Promise.reject(new Error("lost"));
    }, signal);
    await assert.rejects(lost, /lost/);
    const sent: (readonly TaskStatusUpdate[])[] = [];
    const again = reporter.run((updates) => {
      sent.push(updates);
      return Promise.reject(new Error("enough"));
    }, signal);
    await assert.rejects(again, /enough/);
    const states = sent[0]?.map(({ taskId, status: one }) => [taskId, one?.state]);
    assert.deepEqual(
      new Map(states as [string, TaskState][]),
      new Map([
        ["a", TaskState.STARTING],
        ["b", TaskState.RUNNING],
      ]),
    );
  });
});
