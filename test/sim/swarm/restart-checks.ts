import type { StoreEvent, StoreView } from "../../../manager/store/tables.ts";
import { slotKey } from "../../../manager/store/schema.ts";
import { stateOf } from "../../../model/task-state.ts";
import {
  ChangeKind,
  RestartPolicyCondition,
  TaskState,
  UpdateStatusState,
  type Service,
  type Task,
} from "../../../proto/generated.ts";
import { demand } from "../violation.ts";
import { show } from "./describe.ts";

/** Restart delay of a service without its own policy, ms. */
const DELAY_MS = 5_000;
/** A task that ends this soon after its start has crashed. Below: the number of crashes restarted without back-off. */
const CRASH_MS = 10_000;
const CRASHES_FREE = 3;
const BACKOFF_MAX_MS = 300_000;

const version = (task: Task): number => task.specVersion?.index ?? -1;
const run = (task: Task): number => task.jobIteration?.index ?? -1;

function failed(task: Task): boolean {
  const state = stateOf(task);
  return state === TaskState.FAILED || state === TaskState.REJECTED;
}

/** Whether the task may start now. */
function mayStart({ desiredState }: Task): boolean {
  return desiredState > TaskState.READY && desiredState <= TaskState.COMPLETE;
}

/** An independent implementation of the restart policy: back-off, attempts and their window. */
export class RestartChecks {
  /** How many crashes in a row have preceded each restart. The store's history is too short to show a long back-off. */
  readonly #crashesBefore = new Map<string, number>();

  check(events: readonly StoreEvent[], view: StoreView): void {
    const ended = endedBy(events);
    for (const event of events) {
      if (event.kind !== "task" || event.change === ChangeKind.REMOVE) continue;
      const { object: task, old } = event;
      const service = view.service.get(task.serviceId);
      if (!service) continue;
      if (mayStart(task) && !(old && mayStart(old))) checkStart(task);
      if (old || version(task) !== service.specVersion?.index) continue;
      const [last] = tasksBefore(task, view);
      // A slot that was given up before, for example with its node, is filled like a new one.
      if (!last || !ended.has(last.id) || !isRestart(task, last, service)) continue;
      const crashes = hasCrashed(last) ? (this.#crashesBefore.get(last.id) ?? 0) + 1 : 0;
      this.#crashesBefore.set(task.id, crashes);
      checkRestart(task, last, service, crashes);
    }
  }
}

/** The other tasks of the same slot and run as `task`, newest first. */
function tasksBefore(task: Task, view: StoreView): readonly Task[] {
  return [...view.task.by("slot", slotKey(task))]
    .filter((other) => other.id !== task.id && run(other) === run(task))
    .sort((a, b) => (b.meta?.createdAtMs ?? 0) - (a.meta?.createdAtMs ?? 0));
}

/** Tasks that a commit ends. */
export function endedBy(events: readonly StoreEvent[]): ReadonlySet<string> {
  const ended = new Set<string>();
  for (const event of events) {
    if (event.kind !== "task" || !event.old) continue;
    const { object, old } = event;
    const { COMPLETE } = TaskState;
    if (old.desiredState <= COMPLETE && object.desiredState > COMPLETE) ended.add(object.id);
  }
  return ended;
}

/** No task starts before its time. */
function checkStart(task: Task): void {
  const at = task.meta?.updatedAtMs ?? 0;
  const notBefore = task.origin?.notBeforeMs ?? 0;
  demand(at >= notBefore, "back-off", () => `${show(task)} starts ${notBefore - at} ms too soon`);
}

/** Whether the restart policy decides about `task`, which replaces `last`. */
function isRestart(task: Task, last: Task, service: Service): boolean {
  if (!failed(last) || version(last) !== version(task)) return false;
  // A rollback fills empty slots whatever the policy.
  if (service.updateStatus?.state === UpdateStatusState.ROLLBACK_STARTED) return false;
  return !/^(?:update|moved)/.test(task.origin?.reason ?? "");
}

function hasCrashed(task: Task): boolean {
  const start = Math.max(task.meta?.createdAtMs ?? 0, task.origin?.notBeforeMs ?? 0);
  const end = task.status?.appliedAtMs || task.status?.timestampMs || 0;
  return end - start < CRASH_MS;
}

function checkRestart(task: Task, last: Task, service: Service, crashes: number): void {
  const policy = service.spec?.task?.restart;
  const none = policy?.condition === RestartPolicyCondition.NONE;
  demand(!none, "restart-policy", () => `${show(task)} follows ${show(last)} without a policy`);
  const delayMs = policy?.delayNs ? policy.delayNs.value / 1e6 : DELAY_MS;
  const wait = (task.origin?.notBeforeMs ?? 0) - (task.meta?.createdAtMs ?? 0);
  const least = leastWait(crashes, delayMs);
  // The start time is computed when the task is planned, and written slightly later.
  const patient = wait >= least - COMMIT_MS;
  demand(patient, "back-off", () => `${show(task)} waits ${wait} of ${least} ms`);
  const attempts = task.origin?.restarts ?? 0;
  const most = policy?.maxAttempts ?? 0;
  const counted = most > 0 && !policy?.windowNs?.value;
  demand(!counted || attempts <= most, "attempts", () => `${show(task)} is restart ${attempts}`);
}

/** Normal maximum time from the planning of a transaction to its commit, ms. */
const COMMIT_MS = 4_000;

/** Minimum delay of a task after that many crashes in a row, ms. */
function leastWait(crashes: number, delayMs: number): number {
  if (crashes <= CRASHES_FREE) return delayMs;
  return Math.max(delayMs, Math.min(1_000 * 2 ** (crashes - CRASHES_FREE), BACKOFF_MAX_MS));
}
