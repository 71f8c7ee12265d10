import type { Clock } from "../../lib/clock.ts";
import { newId } from "../../lib/ids.ts";
import type { Random } from "../../lib/random.ts";
import { withScheduleNoted } from "../../model/backup-schedule.ts";
import { orderOf } from "../../model/newest-task.ts";
import { stateOf } from "../../model/task-state.ts";
import { precedesStart } from "../../model/stopped.ts";
import { workloadOf } from "../../model/workload.ts";
import { make } from "../../proto/codec.ts";
import { TaskState, type Task } from "../../proto/generated.ts";
import { slotKey } from "../store/schema.ts";
import type { StoreView } from "../store/tables.ts";
import type { Transaction } from "../store/transaction.ts";
import type { Draft } from "./plan/draft.ts";

/**
 * Marks a task as SHUTDOWN if it is told to stop before it has a node: there is no agent to report it. Returns
 * other tasks unchanged.
 */
function settled(task: Task, nowMs: number): Task {
  if (task.desiredState < TaskState.SHUTDOWN || stateOf(task) >= TaskState.ASSIGNED) return task;
  const status = make("TaskStatus", {
    state: TaskState.SHUTDOWN,
    message: "shut down before it was assigned to a node",
    err: task.status?.err ?? "",
    timestampMs: nowMs,
    appliedAtMs: nowMs,
  });
  return { ...task, status };
}

/** Gives a task that is told to stop the grace period that its service has now. */
function withGrace(task: Task, view: StoreView): Task {
  const before = view.task.get(task.id)?.desiredState ?? TaskState.NEW;
  if (task.desiredState < TaskState.SHUTDOWN || before >= TaskState.SHUTDOWN) return task;
  const service = view.service.get(task.serviceId);
  const spec = service?.spec;
  const ofLastStop = service && precedesStart(task, service) ? service.lastStopTimeoutNs : null;
  const given = spec?.stopTimeoutNs ?? ofLastStop ?? workloadOf(spec?.task)?.stopGracePeriodNs;
  if (!given || given.value === workloadOf(task.spec)?.stopGracePeriodNs?.value) return task;
  return { ...task, stopGracePeriodNs: given };
}

/** The `orderMs` that makes a new task the newest of its slot; 0 if its creation time already does. */
function orderAfterOthers(task: Task, view: StoreView, nowMs: number): number {
  let latestMs = 0;
  for (const other of view.task.by("slot", slotKey(task)))
    latestMs = Math.max(latestMs, orderOf(other));
  return latestMs > nowMs ? latestMs + 1 : 0;
}

/** Puts the changes of `draft` into `tx`. New tasks get their ids here. */
export function applyDraft(
  draft: Draft,
  tx: Transaction,
  { random, clock }: { readonly random: Random; readonly clock: Clock },
): void {
  const nowMs = clock.now();
  for (const service of draft.newServices) tx.create("service", service);
  for (const service of draft.services)
    tx.update("service", withScheduleNoted(service, tx.view.service.get(service.id), nowMs));
  for (const task of draft.updates) tx.update("task", settled(withGrace(task, tx.view), nowMs));
  for (const task of draft.creates)
    tx.create("task", {
      ...task,
      id: newId(random),
      orderMs: orderAfterOthers(task, tx.view, nowMs),
    });
  for (const task of draft.removals) tx.remove("task", task);
  for (const service of draft.goneServices) tx.remove("service", service);
}
