/** Which failures of tasks are worth reporting. */
import { isDeepStrictEqual } from "node:util";
import { hasEnded, isOfThisRun } from "../../contract/views/lifecycle.ts";
import { hasFailed, isLive, isWanted, restartsOf, type Slot } from "../../contract/views/swarm.ts";
import type { Service } from "../../contract/api/service-types.ts";
import type { Task } from "../../contract/api/types.ts";

/** How long a completed rollback is reported. */
const ROLLBACK_NEWS_MS = 3_600_000;

/** A slot whose last failure is older has recovered. */
const FAILURE_RECENT_MS = 5 * 60_000;

/** Failures that are further apart than this are separate events, not a crash loop. */
const RELATED_MS = 3_600_000;

/** A task that has run this long has recovered, whatever its predecessors did. */
const RECOVERED_MS = 60_000;

/** A failed task that has had no successor for this long will get none. */
const GIVEN_UP_MS = 30_000;

/** A time may be this far in the future because clocks differ a little, or because it was read later. */
const AHEAD_MS_MAX = 30_000;

/** How long a new task may take to run before that is a fault. */
export const STARTING_MS = 3 * 60_000;

/** Findings that are only notes while new tasks start. */
export const OF_STARTS = new Set(["tasks-missing", "dependency-unmet", "task-not-ready"]);

/** How long ago something happened. A future time means that the clock was set back, and counts as old. */
export function ageOf(atMs: number, now: number): number {
  return atMs > now + AHEAD_MS_MAX ? Infinity : now - atMs;
}

/** Whether a rollback of the service has ended within the last hour. */
export function isRecentRollback({ UpdateStatus }: Service, now: number): boolean {
  return ageOf(Date.parse(UpdateStatus?.CompletedAt ?? ""), now) < ROLLBACK_NEWS_MS;
}

/** When the task changed last, by the leader's clock. The time in its status comes from the clock of its node. */
export function changedAt({ UpdatedAt }: Task): number {
  return Date.parse(UpdatedAt);
}

/** Whether the slot's first task is still starting, within the time allowed. */
export function isFirstStart(slot: Slot, now: number): boolean {
  return slot.tasks.length === 1 && isPlannedStart(slot, now);
}

/**
 * Whether the slot's newest task is still starting within the time allowed, and is not a restart after a failure. Its
 * restart count tells that even if the failed tasks were pruned.
 */
export function isPlannedStart({ tasks }: Slot, now: number): boolean {
  const task = tasks.at(-1);
  if (!task || restartsOf(task) > 0) return false;
  const isOnWay = isWanted(task) && !hasEnded(task) && task.Status.State !== "running";
  return isOnWay && ageOf(Date.parse(task.CreatedAt), now) < STARTING_MS;
}

/** The failures of a slot, as many as are known. */
export interface Failures {
  readonly times: number;
  readonly last: Task;
  /** Whether the slot is served only by a restarted task, which is likely to fail too. */
  readonly isBetweenCrashes: boolean;
}

/** How often the spec of `last` has failed in the hour up to that failure. */
function timesUpTo(last: Task, tasks: readonly Task[]): number {
  const related = tasks.filter(
    (task) =>
      hasFailed(task) &&
      isDeepStrictEqual(task.Spec, last.Spec) &&
      ageOf(changedAt(task), changedAt(last)) < RELATED_MS,
  );
  // If the oldest task in the history is one of these failures, earlier ones may have been pruned. The count of restarts includes them.
  const dropped = tasks[0] === related[0] ? restartsOf(tasks.at(-1) ?? last) : 0;
  return Math.max(related.length, dropped);
}

function failuresIn(service: Service, tasks: readonly Task[], now: number): Failures | undefined {
  const last = tasks.findLast(hasFailed);
  if (!last) return undefined;
  const found = { times: timesUpTo(last, tasks), last, isBetweenCrashes: false };
  const [successor, ...later] = tasks.slice(tasks.indexOf(last) + 1);
  if (!successor) {
    // Ignore the failure if the update was rolled back and the old task kept running, as in a start-first update. A
    // later change, such as scaling, clears the update status.
    const isNoUpdateLeft =
      !service.UpdateStatus || service.UpdateStatus.State === "rollback_completed";
    if (isNoUpdateLeft && tasks.some(isLive)) return undefined;
    const isOver = ageOf(changedAt(last), now) > GIVEN_UP_MS;
    return found.times > 1 || isOver ? found : undefined;
  }
  // A failure counts only while its direct restart is the newest task, not a task that an update or a move has created.
  const isRestart =
    later.length === 0 && isWanted(successor) && isDeepStrictEqual(successor.Spec, last.Spec);
  const runs = (task: Task): boolean => task.Status.State === "running";
  const hasRecovered = runs(successor) && ageOf(changedAt(successor), now) > RECOVERED_MS;
  const isRecent = ageOf(changedAt(last), now) < FAILURE_RECENT_MS;
  if (found.times < 2 || !isRestart || hasRecovered || !isRecent) return undefined;
  return { ...found, isBetweenCrashes: runs(successor) && !successor.NotReady };
}

/** The slots of a service that keep failing or are not restarted, the latest failure first. A job's earlier runs do not count. */
export function failingSlots(
  service: Service,
  slots: readonly Slot[],
  now: number,
): readonly Failures[] {
  const replicas = service.Spec.Mode?.Replicated?.Replicas ?? Number.POSITIVE_INFINITY;
  return slots
    .filter(({ place }) => !(Number(place) > replicas))
    .map(({ tasks }) => tasks.filter((task) => isOfThisRun(task, service)))
    .flatMap((tasks) => failuresIn(service, tasks, now) ?? [])
    .toSorted((a, b) => changedAt(b.last) - changedAt(a.last));
}

/** A task of the job's current run that has failed, and has no successor. */
export function failedInRun(service: Service, slots: readonly Slot[]): Task | undefined {
  return slots
    .flatMap(({ tasks }) => tasks.at(-1) ?? [])
    .find((task) => hasFailed(task) && isOfThisRun(task, service));
}
