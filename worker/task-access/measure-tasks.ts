import { Limit } from "../../lib/limit.ts";
import { TaskState, type Task } from "../../proto/generated.ts";
import type { TaskRunner } from "../agent/task-runner.ts";
import type { TaskUsage } from "../runtime/task-access.ts";

/** Maximum tasks measured, the node's first ones: each may cost the Docker Engine two requests. */
export const MEASURED_MAX = 200;
const AT_ONCE_MAX = 8;

export interface MeasuredTasks {
  readonly measured: readonly { readonly task: Task; readonly usage: TaskUsage }[];
  /** Running tasks beyond the limit, or whose runtime gave no answer before the signal aborted. */
  readonly unmeasured: number;
}

/** Asks the runtime for the running tasks' resource usage. Returns partial results when `signal` aborts. */
export async function measureTasks(
  runners: readonly TaskRunner[],
  signal: AbortSignal,
): Promise<MeasuredTasks> {
  const running = runners.filter(({ status }) => status.state === TaskState.RUNNING);
  const limit = new Limit(AT_ONCE_MAX);
  const found = await Promise.all(
    running.slice(0, MEASURED_MAX).map(async (runner) => {
      try {
        const { task } = runner;
        const access = runner.controller().taskAccess();
        return [{ task, usage: await limit.run(() => access.usage(signal), signal) }];
      } catch {
        return []; // it has just ended, or the engine does not answer: it counts as unmeasured
      }
    }),
  );
  const measured = found.flat();
  return { measured, unmeasured: running.length - measured.length };
}
