import assert from "node:assert/strict";
import { taskJson } from "../../../api/translate/task.ts";
import { abortable } from "../../../lib/abort.ts";
import { SwarmError } from "../../../lib/errors.ts";
import { silentLog } from "../../../lib/log.ts";
import { hasStarted } from "../../../model/data/volume-use.ts";
import { make } from "../../../proto/codec.ts";
import { TaskState, type Task, type TaskStatus } from "../../../proto/generated.ts";
import { TaskRunner } from "../../../worker/agent/task-runner.ts";
import { NEVER_RAN } from "../../../worker/runtime/interruption.ts";
import type { TaskController, TaskFacts } from "../../../worker/runtime/runtime.ts";
import { aService, aTask } from "../../fakes/objects.ts";
import { SimClock } from "../../fakes/sim-clock.ts";

const none = (): never => assert.fail("not asked for");
const forever = (signal: AbortSignal): Promise<never> => abortable(new Promise(() => {}), signal);
const facts = (pid: number, exitCode = 0): TaskFacts => ({
  containerId: "c1",
  pid,
  exitCode,
  ports: [],
});

/** The reports of a task whose desired state goes through `desired` in order. */
async function reportsOf(
  steps: Partial<TaskController>,
  ...desired: readonly TaskState[]
): Promise<readonly Task[]> {
  const clock = new SimClock();
  const status = make("TaskStatus", { state: TaskState.ASSIGNED });
  const task = aTask("t1", aService("db"), { status, desiredState: TaskState.READY });
  const controller = {
    createdId: "c1",
    prepare: () => Promise.resolve(),
    shutdown: () => Promise.resolve(),
    facts: () => Promise.resolve(null),
    ...steps,
  } as TaskController;
  const reports: Task[] = [];
  const runner = new TaskRunner(
    { task, status },
    {
      runtime: { controller: () => controller },
      files: { secret: none, config: none, volume: none },
      clock,
      log: silentLog,
      record: (_: Task, next: TaskStatus) =>
        Promise.resolve(void reports.push({ ...task, status: next })),
    },
  );
  const end = new AbortController();
  const running = runner.run(end.signal).catch(() => {});
  for (const desiredState of [TaskState.READY, ...desired]) {
    runner.update({ ...task, desiredState });
    await clock.advance(5_000);
  }
  end.abort();
  await running;
  return reports.slice(1);
}

/** What clients see of each report, and whether the managers count the task's volumes as used. */
function seen(reports: readonly Task[]): readonly unknown[] {
  return reports.map((task) => {
    const { State, ContainerStatus } = taskJson(task, new Map())["Status"] as {
      readonly State: string;
      readonly ContainerStatus?: object;
    };
    return [State, Object.values(ContainerStatus ?? {}), hasStarted(task)];
  });
}

const READY = ["ready", [], false];
const STARTING = ["starting", ["c1", 0, 0], true];

describe("the container in a task's status", () => {
  it("is included in every report of a starting task, with its exit code if it never becomes healthy", async () => {
    const start: TaskController["start"] = async (_, onFacts) => {
      await onFacts?.(facts(42));
      throw new SwarmError("failed-precondition", "task: non-zero exit (7)");
    };
    const steps = { start, facts: () => Promise.resolve(facts(0, 7)) };
    assert.deepEqual(seen(await reportsOf(steps, TaskState.RUNNING)), [
      READY,
      STARTING,
      ["starting", ["c1", 42, 0], true],
      ["failed", ["c1", 0, 7], true],
    ]);
  });

  it("does not mark volumes as used if the task was shut down before it ran", async () => {
    const reports = await reportsOf({ start: forever }, TaskState.RUNNING, TaskState.SHUTDOWN);
    assert.deepEqual(seen(reports), [READY, STARTING, ["shutdown", [], false]]);
    // A status names its container only after a start.
    assert.deepEqual(
      reports.map(({ status }) => status?.container),
      [null, null, null],
    );
  });

  it("marks volumes as used if the container ran, even if it has since been removed", async () => {
    const start: TaskController["start"] = async (signal, onFacts) => {
      await onFacts?.(facts(42));
      await forever(signal);
    };
    const reports = await reportsOf({ start }, TaskState.RUNNING, TaskState.SHUTDOWN);
    assert.deepEqual(seen(reports).at(-1), ["shutdown", ["c1", 42, 0], true]);
  });

  it("does not mark volumes as used if the engine refused the start", async () => {
    const start = () => Promise.reject(new SwarmError("invalid", "no", { details: NEVER_RAN }));
    const steps = { start, facts: () => Promise.resolve(facts(0, 127)) };
    const reports = await reportsOf(steps, TaskState.RUNNING);
    assert.deepEqual(seen(reports).at(-1), ["failed", ["c1", 0, 127], false]);
  });

  it("is absent from a task that was rejected", async () => {
    const prepare = () => Promise.reject(new SwarmError("invalid", "no such network"));
    assert.deepEqual(seen(await reportsOf({ prepare })), [["rejected", [], false]]);
  });

  it("does not delay a failure report if the runtime stops responding", async () => {
    const start = () => Promise.reject(new SwarmError("failed-precondition", "unhealthy"));
    const reports = await reportsOf({ start, facts: forever }, TaskState.RUNNING);
    assert.deepEqual(seen(reports).at(-1), ["failed", ["c1", 0, 0], true]);
  });
});
