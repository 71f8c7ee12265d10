import { onAbort } from "../../lib/abort.ts";
import { AutoResetEvent } from "../../lib/auto-reset-event.ts";
import { sleep, type Cancel, type Clock } from "../../lib/clock.ts";
import { deadline } from "../../lib/deadline.ts";
import { Condition } from "../../lib/condition.ts";
import { taskMounts } from "../../model/workload.ts";
import { TaskState, type Task, type TaskStatus } from "../../proto/generated.ts";
import type { TaskStatusUpdate } from "../../proto/generated.ts";

const REPORT_BATCH_MAX = 1_024;

/** Minimum interval between the starts of two calls, so that many starting tasks share a call. */
const REPORT_PERIOD_MS = 50;

/**
 * Minimum interval while no new status is urgent, that is, only users watching progress wait for it. Each call causes a
 * commit on the managers, and a starting task goes through several states.
 */
const PROGRESS_PERIOD_MS = 250;

/**
 * How long a starting task's intermediate states are withheld from a busy leader. Most tasks run by then, and cost one
 * write instead of three.
 */
const DEFER_MS = 10_000;

/** Maximum time that a caller waits until the managers know a task's status: they may be unreachable. */
export const ACKNOWLEDGE_MAX_MS = 2_500;

/** Whether a task has yet to reach RUNNING, or its desired state if that is earlier. */
function isStarting(state: TaskState, desired: TaskState): boolean {
  return state < TaskState.RUNNING && state < desired;
}

/**
 * Whether a task has ended and the managers must replace it or are waiting for it. The end of a task that is marked for
 * removal only frees resources.
 */
function needsReplacement(state: TaskState, desired: TaskState): boolean {
  return state > TaskState.RUNNING && desired < TaskState.REMOVE;
}

/** Whether a running task has an error or is not ready, so that it should get no new connections. */
function hasError({ state, err, container }: TaskStatus): boolean {
  return state === TaskState.RUNNING && (err !== "" || Boolean(container?.notReady));
}

/**
 * Whether the status only shows progress, and so may be withheld from a busy leader. That of a task with mounts may
 * not: the managers must know early that it may write to a volume.
 */
function isDeferrable({ desiredState, spec }: Task, { state, err }: TaskStatus): boolean {
  return isStarting(state, desiredState) && err === "" && taskMounts(spec).length === 0;
}

/** Sends statuses to the leader; resolves when it has them. */
export type SendStatuses = (updates: readonly TaskStatusUpdate[]) => Promise<void>;

/**
 * Reports task statuses to the managers; only the latest status of each task counts. The first one is sent at once.
 * Further ones are batched while a call is in progress and for a short time after it began. That time is longer unless
 * a task has ended that must be replaced, or the last starting task is running. Unacknowledged statuses are sent again.
 */
export class Reporter {
  readonly #clock: Clock;
  readonly #wakeup = new AutoResetEvent();
  #pending = new Map<string, TaskStatus>();
  /** Tasks of this node that are still starting: they are reported together. */
  readonly #starting = new Set<string>();
  /** Tasks whose latest status the managers have not acknowledged. */
  readonly #unacknowledged = new Set<string>();
  /** Notified when the managers have acknowledged statuses. */
  readonly #acknowledged = new Condition();
  /** The managers may be waiting for a pending status. */
  #isUrgent = false;
  /** Until this monotonic time, only urgent statuses are sent. */
  #heldUntil = -Infinity;
  /** Until this monotonic time, the leader counts as busy. */
  #busyUntil = -Infinity;
  /** Statuses that become pending within {@link DEFER_MS}, unless a later one replaces them. */
  readonly #deferred = new Map<string, TaskStatus>();
  #cancelDeferral: Cancel | undefined;

  constructor(clock: Clock) {
    this.#clock = clock;
  }

  get isAcknowledged(): boolean {
    return this.#unacknowledged.size === 0;
  }

  report(task: Task, status: TaskStatus): void {
    const { id, desiredState } = task;
    const isBusy = this.#clock.monotonic() < this.#busyUntil;
    // Never defer a status while an earlier one of the task is pending or in flight. `#sendBatch` looks only at
    // `#pending`, so it would count the earlier acknowledgement for the deferred status.
    const isQueued = this.#unacknowledged.has(id) && !this.#deferred.delete(id);
    if (isBusy && !isQueued && isDeferrable(task, status)) {
      this.#deferred.set(id, status);
      this.#cancelDeferral ??= this.#clock.after(DEFER_MS, () => this.#endDeferral());
    } else this.#pending.set(id, status);
    this.#unacknowledged.add(id);
    if (isStarting(status.state, desiredState)) this.#starting.add(id);
    else this.#starting.delete(id);
    const isLast = status.state === TaskState.RUNNING && this.#starting.size === 0;
    // A stop-first update stops the old task only once the managers know that its replacement is READY.
    const isPrepared = status.state === TaskState.READY && desiredState === TaskState.READY;
    if (
      isLast ||
      (isPrepared && this.#starting.size === 0) ||
      hasError(status) ||
      needsReplacement(status.state, desiredState)
    )
      this.#isUrgent = true;
    this.#wakeup.set();
  }

  /** Sends only urgent statuses for the given time, at the request of a busy leader. */
  holdProgress(ms: number): void {
    this.#heldUntil = this.#clock.monotonic() + ms;
    if (ms > 0) this.#busyUntil = this.#heldUntil + DEFER_MS;
  }

  forget(taskId: string): void {
    this.#pending.delete(taskId);
    this.#deferred.delete(taskId);
    this.#starting.delete(taskId);
    this.#unacknowledged.delete(taskId);
    this.#acknowledged.notifyAll();
  }

  /** Returns when the managers have the task's latest status, or after {@link ACKNOWLEDGE_MAX_MS}. */
  async whenAcknowledged(taskId: string, signal: AbortSignal): Promise<void> {
    using link = deadline(this.#clock, ACKNOWLEDGE_MAX_MS, signal);
    if (this.#deferred.has(taskId)) this.#endDeferral();
    if (this.#pending.has(taskId) && this.#heldUntil > this.#clock.monotonic()) {
      this.#isUrgent = true;
      this.#wakeup.set();
    }
    try {
      while (this.#unacknowledged.has(taskId)) await this.#acknowledged.wait(link.signal);
    } catch (error) {
      signal.throwIfAborted();
      if (!link.signal.aborted) throw error;
    }
  }

  /** Sends pending statuses until `signal` aborts or a call fails; throws the error. */
  async run(send: SendStatuses, signal: AbortSignal): Promise<void> {
    const release = onAbort(signal, () => this.#wakeup.set());
    try {
      for (;;) {
        if (this.#pending.size === 0) await this.#wakeup.wait();
        signal.throwIfAborted();
        if (this.#pending.size === 0) continue;
        if (this.#heldUntil > this.#clock.monotonic())
          await this.#waitForBatch(this.#heldUntil, signal);
        const began = this.#clock.monotonic();
        await this.#sendBatch(send);
        const waitMs = began + REPORT_PERIOD_MS - this.#clock.monotonic();
        if (waitMs > 0) await sleep(this.#clock, waitMs, signal);
        await this.#waitForBatch(began + PROGRESS_PERIOD_MS, signal);
      }
    } finally {
      release();
      this.#busyUntil = -Infinity;
      this.#endDeferral();
    }
  }

  #endDeferral(): void {
    this.#cancelDeferral?.();
    this.#cancelDeferral = undefined;
    for (const [taskId, status] of this.#deferred) this.#pending.set(taskId, status);
    this.#deferred.clear();
    this.#wakeup.set();
  }

  /** Waits until the monotonic time `until`, or until a pending status is urgent. */
  async #waitForBatch(until: number, signal: AbortSignal): Promise<void> {
    let isOver = false;
    const cancel = this.#clock.after(Math.max(0, until - this.#clock.monotonic()), () => {
      isOver = true;
      this.#wakeup.set();
    });
    while (!isOver && !this.#isUrgent && !signal.aborted) await this.#wakeup.wait();
    cancel();
    signal.throwIfAborted();
  }

  async #sendBatch(send: SendStatuses): Promise<void> {
    const batch = [...this.#pending].slice(0, REPORT_BATCH_MAX);
    for (const [taskId] of batch) this.#pending.delete(taskId);
    this.#isUrgent = this.#pending.size > 0;
    try {
      await send(batch.map(([taskId, status]) => ({ taskId, status })));
      for (const [taskId] of batch)
        if (!this.#pending.has(taskId)) this.#unacknowledged.delete(taskId);
      this.#acknowledged.notifyAll();
    } catch (error) {
      this.#isUrgent = true;
      for (const [taskId, status] of batch) {
        if (!this.#pending.has(taskId)) this.#pending.set(taskId, status);
      }
      throw error;
    }
  }
}
