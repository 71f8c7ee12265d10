import { Histogram, LONG_SECONDS, type HistogramCounts } from "../lib/histogram.ts";
import { isWaiting } from "../model/release.ts";
import { stateOf, stateSince } from "../model/task-state.ts";
import {
  ChangeKind,
  TaskState,
  UpdateStatusState,
  type Service,
  type Task,
} from "../proto/generated.ts";
import type { Commit } from "./store/history.ts";

/** The states in which a service update has ended or needs a user's action. */
const OUTCOMES = [
  UpdateStatusState.PAUSED,
  UpdateStatusState.COMPLETED,
  UpdateStatusState.ROLLBACK_PAUSED,
  UpdateStatusState.ROLLBACK_COMPLETED,
] as const;

/** Counts cluster events only while this manager is leader, so that the sum over all managers counts each event once. */
export class ClusterCounts {
  readonly #isLeading: () => boolean;
  readonly #startTimes = new Histogram(LONG_SECONDS);
  readonly #restarts = new Map<string, number>();
  readonly #updates = new Map<UpdateStatusState, number>(OUTCOMES.map((state) => [state, 0]));

  constructor(isLeading: () => boolean) {
    this.#isLeading = isLeading;
  }

  /** Time from the request for a task until it runs, excluding the restart delay. */
  get startTimes(): HistogramCounts {
    return this.#startTimes.read();
  }

  /** Updates of services by the state that they have reached: completed, paused or rolled back. */
  get updates(): ReadonlyMap<UpdateStatusState, number> {
    return this.#updates;
  }

  /** Number of the service's tasks that replaced a failed one. */
  restartsOf(serviceId: string): number {
    return this.#restarts.get(serviceId) ?? 0;
  }

  /** Counts a commit while it is applied. */
  note({ events, timeMs }: Commit): void {
    // A snapshot does not tell when something happened, nor how often.
    if (timeMs === 0 || !this.#isLeading()) return;
    for (const event of events) {
      if (event.kind === "task") this.#noteTask(event.change, event.object, event.old);
      else if (event.kind === "service") this.#noteService(event.change, event.object, event.old);
    }
  }

  #noteTask(change: ChangeKind, task: Task, old: Task | undefined): void {
    const { serviceId, origin } = task;
    if (change === ChangeKind.CREATE) {
      const isRestart = origin !== null && origin.restarts > 0 && origin.notBeforeMs > 0;
      if (isRestart) this.#restarts.set(serviceId, this.restartsOf(serviceId) + 1);
    } else if (change === ChangeKind.UPDATE && old) {
      if (stateOf(task) !== TaskState.RUNNING || stateOf(old) >= TaskState.RUNNING) return;
      const requestedMs = Math.max(task.meta?.createdAtMs ?? 0, origin?.notBeforeMs ?? 0);
      this.#startTimes.observe(Math.max(0, stateSince(task) - requestedMs) / 1000);
    }
  }

  #noteService(change: ChangeKind, service: Service, old: Service | undefined): void {
    if (change === ChangeKind.REMOVE) this.#restarts.delete(service.id);
    const state = service.updateStatus?.state ?? UpdateStatusState.UNKNOWN;
    const count = this.#updates.get(state);
    // An update that waits for the user at one of its planned steps is proceeding as planned, so it does not count as
    // paused.
    if (count === undefined || state === old?.updateStatus?.state || isWaiting(service)) return;
    this.#updates.set(state, count + 1);
  }
}
