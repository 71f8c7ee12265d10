import { SwarmError } from "../../lib/errors.ts";
import { TaskState, type Task, type TaskStatus } from "../../proto/generated.ts";
import type { Transaction } from "../store/transaction.ts";
import { believedStatus } from "./older-nodes.ts";
import type { DispatcherModules } from "./options.ts";
import { isOnlySidecarNews } from "../../model/sidecar-news.ts";
import { isUnready, stateSince } from "../../model/task-state.ts";

/** Maximum number of reports waiting to be written. Beyond that, agents are asked to retry. */
const QUEUE_MAX = 100_000;

/** Most reports in one transaction. Only one is in flight, so this also limits the reports written per commit time. */
const SLICE_REPORTS_MAX = 1_000;
/** Maximum total text length of the reports in one transaction, well below the store's limit. */
const SLICE_CHARACTERS_MAX = 500_000;

/** `ContainerStatus.image_volumes`; see `Store.heldBack`. */
const IMAGE_VOLUMES_FIELD = "ContainerStatus.507";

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
  /** The statuses that were written without their image volumes, at most one for each stored task. */
  readonly #incomplete = new Map<string, TaskStatus>();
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

  /** Writes statuses again once all managers can store their image volumes. Agents repeat a status only for a new session. */
  complete(): void {
    const { store } = this.#modules;
    for (const taskId of this.#incomplete.keys())
      if (!store.view.task.get(taskId)) this.#incomplete.delete(taskId);
    if (this.#incomplete.size === 0 || this.#writing || store.heldBack.has(IMAGE_VOLUMES_FIELD))
      return;
    // Nobody waits for these. If they fail, they stay for the next call.
    for (const [taskId, status] of this.#incomplete)
      this.#queue.set(taskId, { status, waiters: new Set() });
    void this.#drain();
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
      const isHeldBack = this.#modules.store.heldBack.has(IMAGE_VOLUMES_FIELD);
      let failure: { readonly error: unknown } | undefined;
      try {
        await this.#modules.store.update((tx) => {
          for (const [taskId, report] of slice) this.#write(tx, taskId, report.status);
        });
      } catch (error) {
        failure = { error };
      }
      if (!failure)
        for (const [taskId, { status }] of slice) this.#noteWritten(taskId, status, isHeldBack);
      for (const [, report] of slice) for (const batch of report.waiters) settle(batch, failure);
    }
    this.#writing = false;
  }

  #noteWritten(taskId: string, status: TaskStatus, isHeldBack: boolean): void {
    if (isHeldBack && status.container?.imageVolumes.length) this.#incomplete.set(taskId, status);
    else this.#incomplete.delete(taskId);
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

  #write(tx: Transaction, taskId: string, reported: TaskStatus): void {
    const task: Task | undefined = tx.view.task.get(taskId);
    if (!task) return;
    const status = believedStatus(task, reported, tx.view.node.get(task.nodeId));
    if (!isNews(task.status, status)) return;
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
