import { WAITS_FOR_LABEL } from "../../contract/api/labels.ts";
import { placeOf } from "../../contract/views/task-place.ts";
import type { Task } from "../../contract/api/types.ts";
import { failureText, type Failure, type Failures } from "../../contract/views/failures.ts";
import { stateRank, type Snapshot } from "../../contract/views/snapshot.ts";

/** Number of failures in one place at which the service is reported as failing. */
const FAILURES_MIN = 2;

/** How long a task may stay pending before its service counts as unplaceable. */
export const PLACEMENT_PATIENCE_MS = 30_000;

/** The reason why a service does not converge, and the task that shows it best. */
export interface Trouble {
  readonly kind: "waits" | "fails";
  readonly task: Task;
  /** A sentence without its period. */
  readonly text: string;
}

/** Whether the task waits because it fits on no node. */
export function isUnplaced({ kind, task }: Trouble): boolean {
  return (
    kind === "waits" && task.Status.State === "pending" && task.Waiting !== "external-scheduler"
  );
}

function nameOf(task: Task, { service }: Snapshot): string {
  return `${service.Spec.Name ?? service.ID}.${placeOf(task)}`;
}

function findUnready(snapshot: Snapshot): Trouble | undefined {
  const task = snapshot.tasks.find((one) => one.NotReady && one.DesiredState === "running");
  return (
    task && {
      kind: "waits",
      task,
      text: `${nameOf(task, snapshot)} is not ready: ${task.NotReady}`,
    }
  );
}

function findHeld(snapshot: Snapshot): Trouble | undefined {
  const task = snapshot.tasks.find(
    (one) => one.DesiredState === "ready" && one.Labels?.[WAITS_FOR_LABEL],
  );
  const reason = task?.Labels?.[WAITS_FOR_LABEL];
  return task && { kind: "waits", task, text: `${nameOf(task, snapshot)} waits: ${reason}` };
}

/** Finds a task that fits on no node, the place with the most failures, or an unready or held task; undefined without problems. */
export function findTrouble(snapshot: Snapshot, failures: Failures): Trouble | undefined {
  const waits = snapshot.tasks.find(
    ({ DesiredState: desired, Status: { State, Err } }) =>
      stateRank(desired) <= stateRank("running") &&
      stateRank(State) <= stateRank("pending") &&
      Boolean(Err),
  );
  if (waits)
    return {
      kind: "waits",
      task: waits,
      text: `${nameOf(waits, snapshot)} waits: ${waits.Status.Err}`,
    };
  let worst: Failure | undefined;
  for (const failure of failures.values())
    if (failure.times >= Math.max(FAILURES_MIN, (worst?.times ?? 0) + 1)) worst = failure;
  if (!worst) return findUnready(snapshot) ?? findHeld(snapshot);
  const { task } = worst;
  return { kind: "fails", task, text: `${nameOf(task, snapshot)} ${failureText(worst)}` };
}
