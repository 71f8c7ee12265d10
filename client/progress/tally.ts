import type { ServiceMode } from "../../contract/api/service-types.ts";
import { slotOf } from "../../contract/views/task-place.ts";
import type { Task } from "../../contract/api/types.ts";
import { byName } from "../../lib/by-name.ts";
import type { Failures } from "../../contract/views/failures.ts";
import {
  hasEnded,
  isHalfUpdated,
  isOfThisRun,
  isOnActiveNode,
  isToRun,
  stateRank,
  taskLine,
  type Snapshot,
  type Tally,
} from "../../contract/views/snapshot.ts";
import { wantsNoTasks } from "../../contract/views/stopped.ts";

export function tally(snapshot: Snapshot, failures: Failures): Tally {
  const mode = snapshot.service.Spec.Mode;
  if (wantsNoTasks(snapshot.service.Spec)) return tallyStops(snapshot);
  if (mode?.Global) return tallyGlobal(snapshot, failures);
  if (mode?.ReplicatedJob) return tallyJob(snapshot, failures, jobTotal(mode.ReplicatedJob));
  if (mode?.GlobalJob) return tallyJob(snapshot, failures, undefined);
  return tallyReplicated(snapshot, failures, mode?.Replicated?.Replicas ?? 1);
}

/** A service is stopped or scaled to 0 when its tasks have ended, because a script may go on to work on their data. */
function tallyStops(snapshot: Snapshot): Tally {
  const left = [...snapshot.newest.values(), ...snapshot.tasks].filter(
    (task) => task.NodeID && !hasEnded(task) && isOnActiveNode(task, snapshot),
  );
  const nodes = new Set(left.map(({ NodeID = "" }) => snapshot.activeNodes.get(NodeID) ?? NodeID));
  const lines = [...nodes].toSorted(byName).map((id) => ({ id, text: "stopping", step: 0 }));
  return { done: 0, total: 0, isConverged: lines.length === 0, lines };
}

/** Shows one line per slot: for the task with the lowest desired state, and among equals the least advanced one. */
function tallyReplicated(snapshot: Snapshot, failures: Failures, replicas: number): Tally {
  const bySlot = new Map<number, Task>();
  for (const task of snapshot.tasks) {
    if (!isOnActiveNode(task, snapshot)) continue;
    const best = bySlot.get(task.Slot ?? 0);
    if (!best || isBefore(task, best)) bySlot.set(task.Slot ?? 0, task);
  }
  const slots = [...bySlot.keys()].toSorted((a, b) => a - b);
  const tasks = slots.map((slot) => bySlot.get(slot) as Task);
  const done = tasks.filter(isRunningAsWanted).length;
  return {
    done,
    total: replicas,
    isConverged: done === replicas,
    lines: Array.from({ length: replicas }, (_, n) =>
      taskLine(`${n + 1}/${replicas}`, tasks[n], failures),
    ),
  };
}

function isBefore(task: Task, other: Task): boolean {
  const desired = stateRank(task.DesiredState) - stateRank(other.DesiredState);
  if (desired !== 0) return desired < 0;
  return stateRank(task.Status.State) < stateRank(other.Status.State);
}

/** Whether the task runs, is ready, and has not been told to stop. */
export function isRunningAsWanted(task: Task): boolean {
  return isToRun(task) && task.Status.State === "running" && !task.NotReady;
}

/** Counts the nodes with a wanted task. That includes a prepared one, and an outdated one that an update has yet to reach. */
function tallyGlobal(snapshot: Snapshot, failures: Failures): Tally {
  const counts = (task: Task): task is Task & { NodeID: string } =>
    Boolean(task.NodeID) && isToRun(task) && isOnActiveNode(task, snapshot);
  const byNode = new Map<string, Task | undefined>();
  if (isHalfUpdated(snapshot.service))
    for (const task of snapshot.wanted.filter(counts)) byNode.set(task.NodeID, undefined);
  for (const task of snapshot.tasks.filter(counts)) {
    const best = byNode.get(task.NodeID);
    if (!best || isBefore(task, best)) byNode.set(task.NodeID, task);
  }
  const done = [...byNode.values()].filter((task) => task && isRunningAsWanted(task)).length;
  return {
    done,
    total: byNode.size,
    isConverged: byNode.size > 0 && done === byNode.size,
    lines: [...byNode]
      .map(([id, task]) => taskLine(snapshot.activeNodes.get(id) ?? id, task, failures))
      .toSorted((a, b) => byName(a.id, b.id)),
  };
}

export function jobTotal(job: NonNullable<ServiceMode["ReplicatedJob"]>): number {
  return job.TotalCompletions ?? job.MaxConcurrent ?? 1;
}

/** `total` is undefined for a global job: then it is the number of tasks, one per node. */
function tallyJob(snapshot: Snapshot, failures: Failures, total: number | undefined): Tally {
  const tasks = snapshot.tasks.filter(
    (task) =>
      isOfThisRun(task, snapshot) &&
      (task.Status.State === "complete" || isOnActiveNode(task, snapshot)),
  );
  const given = snapshot.service.JobStatus?.Completions;
  const done = given ?? tasks.filter((task) => task.Status.State === "complete").length;
  const wanted = total ?? given ?? tasks.length;
  const active = tasks
    .filter((task) => stateRank(task.Status.State) <= stateRank("running"))
    .toSorted((a, b) => (a.Slot ?? 0) - (b.Slot ?? 0));
  return {
    done,
    total: wanted,
    isConverged: wanted > 0 && done >= wanted,
    lines: active.map((task) => {
      const slot = slotOf(task);
      const node = snapshot.activeNodes.get(task.NodeID ?? "") ?? "";
      return taskLine(slot === undefined ? node : `${slot}/${wanted}`, task, failures);
    }),
  };
}
