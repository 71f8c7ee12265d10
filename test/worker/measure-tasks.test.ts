import assert from "node:assert/strict";
import { linked } from "../../lib/abort.ts";
import { SwarmError } from "../../lib/errors.ts";
import { make } from "../../proto/codec.ts";
import { TaskState } from "../../proto/generated.ts";
import type { TaskRunner } from "../../worker/agent/task-runner.ts";
import type { TaskUsage } from "../../worker/runtime/task-access.ts";
import { MEASURED_MAX, measureTasks } from "../../worker/task-access/measure-tasks.ts";
import { aService, aTask } from "../fakes/objects.ts";

describe("the usage of a node's tasks", () => {
  const USAGE = { cpuNs: 1 } as TaskUsage;
  const { signal } = linked(new AbortController().signal);
  const aRunner = (
    id: string,
    usage: (signal: AbortSignal) => Promise<TaskUsage>,
    state: TaskState = TaskState.RUNNING,
  ): TaskRunner => {
    const task = aTask(id, aService("web"));
    const controller = () => ({ taskAccess: () => ({ usage }) });
    return { task, status: make("TaskStatus", { state }), controller } as unknown as TaskRunner;
  };
  const known = (): Promise<TaskUsage> => Promise.resolve(USAGE);

  it("covers running tasks, and counts those whose runtime fails as unmeasured", async () => {
    const fails = (): Promise<TaskUsage> => Promise.reject(new SwarmError("unavailable", "down"));
    const runners = [
      aRunner("t1", known),
      aRunner("t2", fails),
      aRunner("t3", known, TaskState.PREPARING),
    ];
    const { measured, unmeasured } = await measureTasks(runners, signal);
    assert.deepEqual([measured.map(({ task }) => task.id), unmeasured], [["t1"], 1]);
  });

  it("is measured for a limited number of tasks, a few at a time", async () => {
    let now = 0;
    let most = 0;
    const counted = async (): Promise<TaskUsage> => {
      most = Math.max(most, ++now);
      await Promise.resolve();
      now--;
      return USAGE;
    };
    const runners = Array.from({ length: MEASURED_MAX + 3 }, (_, i) => aRunner(`t${i}`, counted));
    const { measured, unmeasured } = await measureTasks(runners, signal);
    assert.deepEqual([measured.length, unmeasured], [MEASURED_MAX, 3]);
    assert.ok(most > 1 && most < 10, `${most} at a time`);
  });

  it("returns partial results at the deadline", async () => {
    const late = new AbortController();
    const never = (ends: AbortSignal): Promise<TaskUsage> =>
      new Promise((_, reject) => {
        ends.addEventListener("abort", () => reject(ends.reason));
      });
    const asked = measureTasks([aRunner("t1", known), aRunner("t2", never)], late.signal);
    await Promise.resolve();
    late.abort();
    const { measured, unmeasured } = await asked;
    assert.deepEqual([measured.length, unmeasured], [1, 1]);
  });
});
