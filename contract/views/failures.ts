import { placeOf } from "./task-place.ts";
import type { Task } from "../api/types.ts";

/** The failures in one place of a service: a slot, or a node. */
export interface Failure {
  /** Number of tasks that have failed there since the watch started. */
  readonly times: number;
  /** The last of them, or the last task that had ended before. */
  readonly task: Task;
}

/** Failures by place; see {@link placeOf}. */
export type Failures = ReadonlyMap<string, Failure>;

/** Milliseconds since the epoch. */
export function createdAt(task: Task): number {
  return Date.parse(task.OrderedAt ?? task.CreatedAt);
}

function hasFailed({ Status: { State } }: Task): boolean {
  return State === "failed" || State === "rejected";
}

/** Adds new failures to `before`, which is undefined in the first round. The first round counts none. */
export function countFailures(before: Failures | undefined, tasks: readonly Task[]): Failures {
  const failures = new Map(before);
  const inOrder = tasks.filter(hasFailed).toSorted((a, b) => createdAt(a) - createdAt(b));
  for (const task of inOrder) {
    const known = failures.get(placeOf(task));
    if (known && createdAt(known.task) >= createdAt(task)) continue;
    failures.set(placeOf(task), { times: (known?.times ?? 0) + (before ? 1 : 0), task });
  }
  return failures;
}

/** `failed 3 times: task: non-zero exit (1)`. */
export function failureText({ times, task }: Failure): string {
  const reason = (task.Status.Err || task.Status.Message || "no reason given").replaceAll(
    "\n",
    " ",
  );
  return `failed ${times === 1 ? "once" : `${times} times`}: ${reason}`;
}
