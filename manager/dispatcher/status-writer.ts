import { SwarmError } from "../../lib/errors.ts";
import { TaskState, type Task, type TaskStatus } from "../../proto/generated.ts";
import type { Transaction } from "../store/transaction.ts";
import type { DispatcherModules } from "./options.ts";
import { isOnlySidecarNews } from "../../model/sidecar-news.ts";
import { isUnready, stateSince } from "../../model/task-state.ts";

/** Maximum number of reports waiting to be written. Beyond that, agents are asked to retry. */
const QUEUE_MAX = 100_000;

/** Most reports in one transaction. Only one is in flight, so this also limits the reports written per commit time. */
const SLICE_REPORTS_MAX = 1_000;
/** Maximum total text length of the reports in one transaction, well below the store's limit. */
const SLICE_CHARACTERS_MAX = 500_000;

interface Report {
  readonly status: TaskStatus;
  readonly waiters: Set<Batch>;
}

/** The reports of one call. Settled when the last of them is written. */
interface Batch {
  open: number;
  readonly resolve: () => void;
  readonly reject: (error: unknown) => void;
}

/** Whether `next` differs from `current`. An observed state never goes back to an earlier one. */
function isNews(current: TaskStatus | null, next: TaskStatus): boolean {
  if (!current) return true;
  if (next.state !== current.state) return next.state > current.state;
  return (
    next.message !== current.message ||
    next.err !== current.err ||
    JSON.stringify(next.container) !== JSON.stringify(current.container) ||
    JSON.stringify(next.ports) !== JSON.stringify(current.ports)
  );
}

/**
 * Writes the status reports of agents. While one transaction is in progress, further reports are collected for the
 * next one. Batches therefore grow with the load, without a fixed delay.
 */
export class StatusWriter {
  readonly #modules: DispatcherModules;
  readonly #managerId: string;
  #queue = new Map<string, Report>();
  #writing = false;

  constructor(managerId: string, modules: DispatcherModules) {
    this.#managerId = managerId;
    this.#modules = modules;
  }

  /**
   * Records the latest status of each task. Resolves when all are committed; an agent that gets no answer repeats
   * its report.
   */
  report(
    updates: readonly { readonly taskId: string; readonly status: TaskStatus }[],
  ): Promise<void> {
    if (updates.length === 0) return Promise.resolve();
    if (this.#queue.size + updates.length > QUEUE_MAX)
      throw new SwarmError("exhausted", `${this.#queue.size} task reports are waiting; try again`);
    return new Promise((resolve, reject) => {
      const batch: Batch = { open: updates.length, resolve, reject };
      for (const { taskId, status } of updates) this.#enqueue(taskId, status, batch);
      if (!this.#writing) void this.#drain();
    });
  }

  #enqueue(taskId: string, status: TaskStatus, batch: Batch): void {
    const waiting = this.#queue.get(taskId);
    const waiters = waiting?.waiters ?? new Set<Batch>();
    if (waiters.has(batch)) batch.open--;
    waiters.add(batch);
    const latest = waiting && waiting.status.state > status.state ? waiting.status : status;
    this.#queue.set(taskId, { status: latest, waiters });
  }

  async #drain(): Promise<void> {
    this.#writing = true;
    while (this.#queue.size > 0) {
      const slice = this.#takeSlice();
      let failure: { readonly error: unknown } | undefined;
      try {
        await this.#modules.store.update((tx) => {
          for (const [taskId, report] of slice) this.#write(tx, taskId, report.status);
        });
      } catch (error) {
        failure = { error };
      }
      for (const [, report] of slice) for (const batch of report.waiters) settle(batch, failure);
    }
    this.#writing = false;
  }

  /** Takes the oldest reports that fit into one transaction out of the queue. */
  #takeSlice(): ReadonlyMap<string, Report> {
    const slice = new Map<string, Report>();
    let characters = 0;
    for (const [taskId, report] of this.#queue) {
      if (slice.size >= SLICE_REPORTS_MAX || characters >= SLICE_CHARACTERS_MAX) break;
      slice.set(taskId, report);
      this.#queue.delete(taskId);
      characters += report.status.message.length + report.status.err.length;
    }
    return slice;
  }

  #write(tx: Transaction, taskId: string, status: TaskStatus): void {
    const task: Task | undefined = tx.view.task.get(taskId);
    if (!task || !isNews(task.status, status)) return;
    // Deadlines count from when the task turned unready. Each restart of a sidecar would otherwise extend them.
    const staysUnready = isUnready(task) && isUnready({ status });
    const keepsTime = staysUnready || isOnlySidecarNews(task.status, status);
    const appliedAtMs = keepsTime ? stateSince(task) : this.#modules.clock.now();
    const applied = { ...status, appliedBy: this.#managerId, appliedAtMs };
    tx.update("task", { ...task, status: applied });
  }
}

function settle(batch: Batch, failure: { readonly error: unknown } | undefined): void {
  if (failure) batch.reject(failure.error);
  else if (--batch.open === 0) batch.resolve();
}

/**
 * Whether an agent may report the state. It may not report states that are only desired, or that precede the
 * assignment.
 */
export function isReportable(state: TaskState): boolean {
  return state >= TaskState.ASSIGNED && state !== TaskState.REMOVE && state !== TaskState.ORPHANED;
}
