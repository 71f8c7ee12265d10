import { isDeepStrictEqual } from "node:util";
import { abortable, linked, onAbort, type Linked } from "../../lib/abort.ts";
import { InvariantError, unreachable } from "../../lib/assert.ts";
import { AutoResetEvent } from "../../lib/auto-reset-event.ts";
import type { BaseModules } from "../../lib/base-modules.ts";
import { sleep } from "../../lib/clock.ts";
import { deadline } from "../../lib/deadline.ts";
import { SwarmError } from "../../lib/errors.ts";
import type { Tracer } from "../../lib/tracer.ts";
import { hasImplicitVolumes } from "../../model/data/image-volumes.ts";
import { storageOf } from "../../model/data/task-storage.ts";
import { stepSpan } from "../../model/service-trace.ts";
import { isOnlySidecarNews } from "../../model/sidecar-news.ts";
import { make } from "../../proto/codec.ts";
import { Interruption, TaskState, type Task, type TaskStatus } from "../../proto/generated.ts";
import { overlaysOf, type NodeNetwork } from "../network/node-network.ts";
import type {
  Runtime,
  TaskController,
  TaskExit,
  TaskFacts,
  TaskFiles,
  TaskNetworking,
} from "../runtime/runtime.ts";
import { checkGenerations, noteGeneration } from "../data/generation.ts";
import {
  asEndOf,
  exited,
  failed,
  isClearable,
  nextStep,
  stillRuns,
  succeeded,
  type Progress,
  type Step,
} from "./task-machine.ts";
import type { StoredTask } from "./task-store.ts";
import { fileVolumeNames } from "../../model/data/file-volumes.ts";

const STEP_RETRY_MS = 1_000;
/** Interval between warnings about a step that keeps failing: there may be a thousand such tasks. */
const STEP_WARN_PERIOD_MS = 60_000;
/** Maximum wait for the exit code of a task that has failed to start. */
const LAST_FACTS_MS = 2_000;
/**
 * How long a task that has lost its network interface on an overlay may still turn out to have exited. The interface
 * disappears with the task's process, but the engine shows the task as running until it has cleaned up. Counting that
 * as a lost interface would fail a job that succeeded, and repeat it.
 */
const OWN_EXIT_MS = 3_000;

type Work = Exclude<Step["kind"], "none" | "advance">;

/**
 * The `container` field for a status without new runtime facts. To the managers, that field means that a task which was
 * shut down may have run, so a container that was only created is included only after a failure or an interruption.
 */
function containerAfter(before: TaskStatus, to: Progress): TaskStatus["container"] {
  const { state, interruption = Interruption.NONE } = to;
  const isCut = interruption !== Interruption.NONE && before.state >= TaskState.STARTING;
  const containerId = before.container?.containerId ?? before.createdContainerId;
  const hasFailed = state === TaskState.FAILED && containerId !== "";
  if (!isCut && !hasFailed) return before.container;
  return make("ContainerStatus", { ...before.container, containerId, pid: 0 });
}

export interface RunnerModules extends Pick<BaseModules, "clock" | "log"> {
  readonly runtime: Pick<Runtime, "controller" | "data">;
  readonly files: TaskFiles;
  /** The cluster's networks. @default none: tasks join no networks, and no other node is informed */
  readonly network?: Pick<
    NodeNetwork,
    "join" | "untilListening" | "settle" | "beforeStop" | "untilLost"
  >;
  /** Stop grace period of the tasks without data. @default the one in the task's spec */
  readonly graceNs?: number | undefined;
  /** @default no traces */
  readonly tracer?: Tracer | undefined;
  /** Stores and reports a new status; resolves when it is stored. */
  readonly record: (task: Task, status: TaskStatus) => Promise<void>;
  /** Returns when the task may start. @default returns at once */
  readonly beforeStart?: (task: Task, signal: AbortSignal) => Promise<void>;
  /** Returns when the managers have the status recorded last, or after a timeout. @default returns at once */
  readonly whenAcknowledged?: (taskId: string, signal: AbortSignal) => Promise<void>;
}

/**
 * Takes one task through its life cycle: asks the state machine (`nextStep`) for the next step, lets the runtime
 * execute it, and records the result.
 */
export class TaskRunner {
  readonly #modules: RunnerModules;
  readonly #wakeup = new AutoResetEvent();
  #task: Task;
  #status: TaskStatus;
  #controller: TaskController | null = null;
  /** Cleanup of the ended task was attempted. If it failed, it is retried when the task is released. */
  #isCleared = false;
  #current: { readonly kind: Work; readonly link: Linked } | null = null;
  #warnedAt = -Infinity;
  /** Monotonic time since which the step out of this state has been failing. */
  #failing: { readonly state: TaskState; readonly sinceMs: number } | undefined;
  /** No part of the task can still start or run, even though it was interrupted. */
  #isStopped = false;
  /** The task was seen running after it was last known to be stopped. It may have been restarted externally. */
  #mayBeRevived = false;

  constructor({ task, status }: StoredTask, modules: RunnerModules) {
    this.#task = task;
    this.#status = status;
    this.#modules = modules;
  }

  get task(): Task {
    return this.#task;
  }

  get status(): TaskStatus {
    return this.#status;
  }

  /** Whether the task can write data that outlasts it. */
  get isWriter(): boolean {
    const task = { ...this.#task, status: this.#status };
    return storageOf(task.spec).isWritable || hasImplicitVolumes(task);
  }

  /** The task's stop grace period; undefined = the one in its spec. A writer always gets its own, to save its data. */
  get graceNs(): number | undefined {
    const own = this.#task.stopGracePeriodNs?.value;
    return this.isWriter ? own : (this.#modules.graceNs ?? own);
  }

  /** The runtime's controller of the task. Throws if no runtime on this node can run the task. */
  controller(): TaskController {
    const { runtime, files } = this.#modules;
    this.#controller ??= runtime.controller(
      { ...this.#task, status: this.#status },
      files,
      this.#networking(),
    );
    return this.#controller;
  }

  /**
   * Returns when the other nodes know the task's current state: its address, or that it gets no new connections.
   * Returns at once if the task is on none of the cluster's networks.
   */
  async settle(signal: AbortSignal): Promise<void> {
    const { network } = this.#modules;
    if (!network || overlaysOf(this.#task).length === 0) return;
    await network.settle(this.#task, signal);
    if (this.#status.state === TaskState.RUNNING) await network.beforeStop(this.#task, signal);
  }

  /**
   * Accepts a new version of the task. Its spec never changes, and a lower desired state is ignored. The current step
   * is cancelled if it no longer leads to the desired state.
   */
  update(task: Task): void {
    const desiredState = Math.max(task.desiredState, this.#task.desiredState) as TaskState;
    this.#task = { ...task, desiredState };
    this.#wakeup.set();
    if (this.#current && this.#next().kind !== this.#current.kind) this.#current.link.abort();
  }

  /** Notes that the task's container runs. If the task has ended, or is just ending, it is stopped again. */
  foundRunning(): void {
    if (this.#status.state < TaskState.RUNNING) return;
    this.#mayBeRevived = true;
    this.#wakeup.set();
  }

  /** Records why the task cannot proceed yet; returns its new status. */
  note(err: string): TaskStatus {
    this.#status = { ...this.#status, err, timestampMs: this.#modules.clock.now() };
    return this.#status;
  }

  /** Ends a task that has not started, because the node cannot run it. */
  giveUp(error: unknown): Promise<void> {
    this.#isStopped = true;
    return this.#record(failed(this.#status, error), null);
  }

  /** Runs until `signal` aborts. The task itself keeps running. */
  async run(signal: AbortSignal): Promise<void> {
    const release = onAbort(signal, () => this.#wakeup.set());
    try {
      for (;;) {
        signal.throwIfAborted();
        const step = this.#next();
        if (step.kind === "none") await this.#idle(signal);
        else if (step.kind === "advance") await this.#record(this.#skipStates(step.to), null);
        else await this.#execute(step.kind, signal);
      }
    } finally {
      release();
    }
  }

  /** Returns when the desired state may have changed. Cleans up a task that is no longer needed. */
  async #idle(signal: AbortSignal): Promise<void> {
    if (this.#status.interruption !== Interruption.NONE && !this.#isStopped)
      return this.#stopRemains(signal);
    const { state } = this.#status;
    const isToClear = isClearable(state, this.#task.desiredState);
    if (this.#mayBeRevived && state > TaskState.RUNNING && !isToClear)
      return this.#stopRevived(signal);
    if (this.#isCleared || !isToClear) return this.#wakeup.wait();
    this.#isCleared = true;
    try {
      await this.controller().remove(signal);
    } catch (error) {
      if (signal.aborted) return;
      if (error instanceof InvariantError) throw error;
      const { log } = this.#modules;
      log.debug(
        { taskId: this.#task.id, err: error },
        "task could not be removed yet; it is removed when it is no longer assigned",
      );
    }
  }

  /**
   * Stops whatever is left of a task that was given up after an interruption. A recovering engine may still carry out
   * its start.
   */
  async #stopRemains(signal: AbortSignal): Promise<void> {
    try {
      await this.controller().shutdown(signal, this.graceNs);
      this.#isStopped = true;
    } catch (error) {
      if (error instanceof InvariantError) throw error;
      // Without its runtime, nothing can be done.
      this.#isStopped = this.#controller === null;
      await sleep(this.#modules.clock, STEP_RETRY_MS, signal);
    }
  }

  /**
   * Stops an ended task whose container was found running again. It gets no grace period, because its successor may be
   * writing to the same volumes.
   */
  async #stopRevived(signal: AbortSignal): Promise<void> {
    this.#mayBeRevived = false;
    try {
      await this.controller().shutdown(signal, 0);
    } catch (error) {
      if (error instanceof InvariantError) throw error;
      this.#mayBeRevived ||= this.#controller !== null;
      await sleep(this.#modules.clock, STEP_RETRY_MS, signal);
    }
  }

  #networking(): TaskNetworking | undefined {
    const { network } = this.#modules;
    if (!network || overlaysOf(this.#task).length === 0) return undefined;
    return {
      join: (signal) => network.join({ ...this.#task, status: this.#status }, signal),
      untilListening: (probe, signal) => network.untilListening(this.#task, probe, signal),
    };
  }

  #next(): Step {
    return nextStep(this.#status.state, this.#task.desiredState);
  }

  /** Skips transient states, to save a write and a report for each. */
  #skipStates(to: Progress): Progress {
    const next = nextStep(to.state, this.#task.desiredState);
    return next.kind === "advance" ? this.#skipStates(next.to) : to;
  }

  async #execute(kind: Work, parent: AbortSignal): Promise<void> {
    using link = linked(parent);
    this.#current = { kind, link };
    try {
      const to = await this.#outcome(kind, link.signal);
      // The runtime's facts are not needed for a task that was only prepared. For one that is to be removed, they
      // matter only if it may have saved files as it stopped: its slot needs those files after a scale-up.
      const maySave = hasImplicitVolumes({ ...this.#task, status: this.#status });
      const needsFacts =
        kind !== "prepare" && (maySave || !isClearable(to.state, this.#task.desiredState));
      const facts = needsFacts ? await this.controller().facts(link.signal) : null;
      await this.#record(this.#skipStates({ ...to, err: to.err || (facts?.warning ?? "") }), facts);
    } catch (error) {
      // The step was cancelled: `nextStep` decides what follows.
      if (link.signal.aborted) return;
      if (error instanceof InvariantError) throw error;
      await this.#fail(kind, error, link.signal);
    } finally {
      this.#current = null;
    }
  }

  async #outcome(kind: Work, signal: AbortSignal): Promise<Progress> {
    const controller = this.controller();
    const stores = this.#modules.runtime.data?.volumes ?? [];
    switch (kind) {
      case "prepare":
        await checkGenerations(this.#task, stores, signal);
        await controller.prepare(signal);
        return succeeded(kind);
      case "start":
        await this.settle(signal);
        await this.#modules.beforeStart?.(this.#task, signal);
        await noteGeneration(this.#task, stores, this.#modules, signal);
        await controller.start(signal, (facts) => this.#record(this.#status, facts));
        return succeeded(kind);
      case "wait":
        // Clears an earlier error: the task may have become healthy again before it was stopped.
        await this.#record({ ...this.#status, err: "" }, null);
        return exited(await this.#wait(controller, signal));
      case "shutdown":
        if (this.#status.state === TaskState.RUNNING) await this.settle(signal);
        await controller.shutdown(signal, this.graceNs);
        return succeeded(kind);
      default:
        return unreachable(kind);
    }
  }

  /** Returns when the task has ended. A task that has lost an overlay attachment is stopped to be replaced. */
  async #wait(controller: TaskController, signal: AbortSignal): Promise<TaskExit> {
    using watch = linked(signal);
    let loss = "";
    const stopWhenLost = async (): Promise<void> => {
      const reason = await this.#modules.network?.untilLost(this.#task, watch.signal);
      if (reason === undefined) return;
      try {
        await sleep(this.#modules.clock, OWN_EXIT_MS, watch.signal);
        if (!(await controller.facts(watch.signal))?.pid) return;
        loss = reason;
        await this.#stopNewConnections(reason, watch.signal);
        await controller.shutdown(watch.signal, this.graceNs);
      } catch (error) {
        if (watch.signal.aborted) return;
        this.#warn({ step: "shutdown", retry: true, err: error });
        await stopWhenLost();
      }
    };
    // Rejects only when the watch ends.
    const watching = overlaysOf(this.#task).length > 0 && stopWhenLost().catch(() => {});
    try {
      const exit = await controller.wait(
        signal,
        (why) => this.#stopNewConnections(why, signal),
        (facts) => this.#record(this.#status, facts),
      );
      return { ...exit, error: exit.error || loss };
    } finally {
      watch.abort();
      if (watching) await watching;
    }
  }

  /** Returns when no other node sends new connections to the running task, which will be stopped because of `err`. */
  async #stopNewConnections(err: string, signal: AbortSignal): Promise<void> {
    if (overlaysOf(this.#task).length === 0) return;
    const { state, message } = this.#status;
    await this.#record({ state, message, err }, null);
    if (err === "") return;
    await this.#modules.whenAcknowledged?.(this.#task.id, signal);
    await this.settle(signal);
  }

  async #fail(kind: Work, error: unknown, signal: AbortSignal): Promise<void> {
    const { clock } = this.#modules;
    const lead = kind === "shutdown" ? stillRuns : failed;
    const { state } = this.#status;
    if (this.#failing?.state !== state) this.#failing = { state, sinceMs: clock.monotonic() };
    const { retry, ...to } = lead(this.#status, error, clock.monotonic() - this.#failing.sinceMs);
    this.#warn({ step: kind, retry, err: error });
    // If only the connection to the runtime failed, the status of a running task shows no error.
    if (!retry || kind !== "wait") {
      const hasExit = kind === "start" && !retry && to.interruption === undefined;
      const facts = hasExit ? await this.#lastFacts(signal) : null;
      if (!facts && !retry) await this.#noteFilledVolumes();
      if (!facts && !retry) await this.#noteFileVolumes(signal);
      await this.#record(asEndOf(this.#task, state, to), facts);
    }
    if (!retry) return;
    try {
      await sleep(clock, STEP_RETRY_MS, signal);
    } catch (reason) {
      if (!signal.aborted) throw reason;
    }
  }

  /**
   * Adds the image volumes (those that only the image declares) that now have files to the current status, from which
   * the task's final status is made.
   */
  async #noteFilledVolumes(): Promise<void> {
    const filled = (await this.#controller?.filledImageVolumes?.()) ?? [];
    const { container } = this.#status;
    if (!container || filled.length === 0) return;
    this.#status = { ...this.#status, container: { ...container, filledImageVolumes: filled } };
  }

  /** Adds to the current status the volumes that store the mounted files which the task has changed as it stopped. */
  async #noteFileVolumes(signal: AbortSignal): Promise<void> {
    if (fileVolumeNames(this.#task).length === 0) return;
    const late = new SwarmError("deadline", "the runtime does not answer");
    using limit = deadline(this.#modules.clock, LAST_FACTS_MS, signal, late);
    try {
      const names = (await this.#controller?.lastFileVolumes?.(limit.signal)) ?? [];
      const { container } = this.#status;
      if (!container || names.length === 0) return;
      const imageVolumes = [...new Set([...container.imageVolumes, ...names])];
      this.#status = { ...this.#status, container: { ...container, imageVolumes } };
    } catch (error) {
      if (error instanceof InvariantError) throw error;
      const fields = { taskId: this.#task.id, err: error };
      this.#modules.log.warn(fields, "the writable files of a task could not be compared");
    }
  }

  /** The runtime facts of a failed task; null if the runtime does not return them in time. */
  async #lastFacts(signal: AbortSignal): Promise<TaskFacts | null> {
    const late = new SwarmError("deadline", "the runtime does not answer");
    using limit = deadline(this.#modules.clock, LAST_FACTS_MS, signal, late);
    try {
      return await abortable(this.controller().facts(limit.signal), limit.signal);
    } catch (error) {
      if (error instanceof InvariantError) throw error;
      return null;
    }
  }

  #warn(failure: { readonly step: Work; readonly retry: boolean; readonly err: unknown }): void {
    const { clock, log } = this.#modules;
    const now = clock.monotonic();
    const isNews = !failure.retry || now - this.#warnedAt >= STEP_WARN_PERIOD_MS;
    if (isNews) this.#warnedAt = now;
    log[isNews ? "warn" : "debug"]({ taskId: this.#task.id, ...failure }, "task step failed");
  }

  async #record(to: Progress, facts: TaskFacts | null): Promise<void> {
    const { state, message, err, interruption = Interruption.NONE, neverRan = false } = to;
    const before = this.#status;
    const container = facts
      ? make("ContainerStatus", {
          containerId: facts.containerId,
          pid: facts.pid,
          exitCode: facts.exitCode,
          outdatedVolumes: facts.outdatedVolumes ?? [],
          imageVolumes: facts.imageVolumes ?? [],
          filledImageVolumes: facts.filledImageVolumes ?? [],
          changedFiles: facts.changedFiles ?? [],
          setAsideFiles: facts.setAsideFiles ?? [],
          paused: facts.isPaused ?? false,
          notReady: facts.notReady ?? "",
          extras: facts.extras ?? [],
          ...facts.attached,
        })
      : containerAfter(before, to);
    const isSame = before.state === state && before.message === message && before.err === err;
    if (isSame && isDeepStrictEqual(container, before.container)) return;
    const keepsTime = isOnlySidecarNews(before, { state, message, err, container });
    const isCreated = state === TaskState.STARTING && !container;
    this.#status = {
      ...before,
      state,
      message,
      err,
      interruption,
      neverRan,
      container,
      createdContainerId: isCreated
        ? (this.#controller?.createdId ?? before.createdContainerId)
        : "",
      ports: facts ? facts.ports : before.ports,
      timestampMs: keepsTime ? before.timestampMs : this.#modules.clock.now(),
    };
    this.#trace(before);
    await this.#modules.record(this.#task, this.#status);
  }

  /** Traces the step from the status `before` to the current one. */
  #trace(before: TaskStatus): void {
    const { tracer } = this.#modules;
    if (!tracer || this.#task.traceparent === "") return;
    const span = stepSpan(this.#task, before, this.#status);
    if (span) tracer.add(span);
  }
}
