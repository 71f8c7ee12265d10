import type { Task } from "../proto/generated.ts";

/** Sorts the tasks of a slot in the order of their creation, also if the clock was set back in between. */
export function orderOf({ meta, orderMs }: Task): number {
  return meta ? Math.max(meta.createdAtMs, orderMs) : Infinity;
}

/** The task created last among those of `tasks` that `accepts` returns true for. */
export function newestOf(
  tasks: readonly Task[],
  accepts: (task: Task) => boolean = () => true,
): Task | undefined {
  let newest: Task | undefined;
  for (const task of tasks) if (accepts(task) && (!newest || isNewer(task, newest))) newest = task;
  return newest;
}

function isNewer(a: Task, b: Task): boolean {
  const madeA = orderOf(a);
  const madeB = orderOf(b);
  if (madeA !== madeB) return madeA > madeB;
  const restartsA = a.origin?.restarts ?? 0;
  const restartsB = b.origin?.restarts ?? 0;
  return restartsA === restartsB ? a.id > b.id : restartsA > restartsB;
}
