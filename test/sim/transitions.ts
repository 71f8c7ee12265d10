/** Checks the changes of tasks against the table in model/replacement-phase.ts. */
import {
  isAfterPreemption,
  isBlocked,
  waitsForDependency,
  isStoppingFirst,
  replacementPhase,
  TRANSITIONS,
  type Mark,
} from "../../model/replacement-phase.ts";
import { isProvisional } from "../../model/task-state.ts";
import type { Task } from "../../proto/generated.ts";
import { demand } from "./violation.ts";

const MARKS = Object.entries({
  blocked: isBlocked,
  held: waitsForDependency,
  "stopping first": isStoppingFirst,
  preempted: ({ preemption }) => preemption !== null,
  provisional: isProvisional,
  "after preemption": isAfterPreemption,
} satisfies Record<Mark, (task: Task) => boolean>);

/** Each transition of the table, as `preflight → started` or `started → +blocked`. */
export const ALLOWED: ReadonlySet<string> = new Set(
  TRANSITIONS.flatMap(([phases, to]) => phases.map((from) => `${from} → ${to}`)),
);

/**
 * The transitions that have led from `old` to `task`.
 * @throws Violation if the table lacks one of them
 */
export function checkTransitions(old: Task | undefined, task: Task): readonly string[] {
  const before = old ? replacementPhase(old) : "new";
  const after = replacementPhase(task);
  const taken = before === after ? [] : [`${before} → ${after}`];
  for (const [mark, has] of MARKS) {
    if (has(task) === (old !== undefined && has(old))) continue;
    const change = `${has(task) ? "+" : "-"}${mark}`;
    // One plan may start a task, and then mark it.
    const isLater = old !== undefined && !ALLOWED.has(`${before} → ${change}`);
    taken.push(`${isLater ? after : before} → ${change}`);
  }
  for (const one of taken)
    demand(ALLOWED.has(one), "transition", () => `the table lacks ${one}, of task ${task.id}`);
  return taken;
}
