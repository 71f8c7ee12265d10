import { InvariantError } from "../../../lib/assert.ts";
import { sleep, type Clock } from "../../../lib/clock.ts";
import {
  failedPrecondition,
  isRetryable,
  messageOf,
  type SwarmError,
} from "../../../lib/errors.ts";
import { isEssential } from "../../../model/containers.ts";
import { make } from "../../../proto/codec.ts";
import {
  TaskState,
  type ExtraContainer,
  type ExtraContainerStatus,
  type Task,
} from "../../../proto/generated.ts";
import { interrupted, interruptionOf } from "../interruption.ts";
import type { LogLine, LogRead, TaskExit } from "../runtime.ts";
import type { ContainerContext } from "./container-setup.ts";
import { exitOf, hasHealthCheck, type ContainerView } from "./container-view.ts";
import type { DockerModules } from "./docker-modules.ts";
import { anonymousVolumes, joinedTo, taskOfExtra } from "./extra-config.ts";
import { TaskContainer } from "./task-container.ts";

/** A sidecar without a health check is ready when it has run for this long. Most configuration errors end it sooner. */
const SETTLE_MS = 1_000;
/** The delay before a sidecar's restart. It doubles with each failure. */
const RESTART_DELAY_MS = 1_000;
/** The longest delay. A run of this length resets it. */
const RESTART_DELAY_MS_MAX = 60_000;
/** A task fails if a sidecar has not become ready in this many attempts. Later restarts are not limited. */
const START_ATTEMPTS_MAX = 5;

/** Records the task's current facts. */
export type Report = () => Promise<void>;

function exitError({ code, error }: TaskExit): SwarmError {
  return failedPrecondition(`exit code ${code}${error && `: ${error}`}`);
}

/** Runs an init step or a sidecar, and keeps its status. */
export class ExtraRunner {
  readonly name: string;
  readonly container: TaskContainer;
  /** Undefined until it is first started. */
  status: ExtraContainerStatus | undefined;
  /** Why the sidecar does not work; empty if it does. */
  trouble = "";
  /** Whether its task needs it to start and to be ready. */
  readonly isEssential: boolean;
  readonly #isStep: boolean;
  /**
   * Whether the task is one of `swarm run`. Its command is already running when its sidecars start, and must not be cut
   * off if one of them fails.
   */
  readonly #isOneOff: boolean;
  readonly #main: ContainerView;
  readonly #clock: Clock;
  readonly #taskId: string;
  readonly #pauses: DockerModules["pauses"];
  #failures = 0;

  constructor(
    task: Task,
    extra: ExtraContainer,
    { main, network, ...context }: ContainerContext & { readonly main: ContainerView },
    modules: DockerModules,
  ) {
    this.name = extra.name;
    this.#isStep = extra.perReplica;
    this.isEssential = isEssential(extra);
    this.#isOneOff = task.spec?.runtime === "container" && task.spec.container.awaitsAttach;
    const own: ContainerContext = {
      ...context,
      isStep: this.#isStep,
      taskStatus: task.status,
      network: this.#isStep ? network : undefined,
      adapt: async (options, signal) => joinedTo(await main.inspect(signal), options, extra),
    };
    this.container = new TaskContainer(taskOfExtra(task, extra), own, modules);
    this.status = task.status?.container?.extras.find(({ name }) => name === extra.name);
    if (this.status && this.status.state !== TaskState.RUNNING)
      this.trouble = this.status.err || `sidecar ${this.name} is restarting`;
    this.#main = main;
    this.#clock = modules.clock;
    this.#taskId = task.id;
    this.#pauses = modules.pauses;
  }

  /** Runs the init step to its end, unless it has succeeded before. Throws if it fails. */
  async complete(report: Report, signal: AbortSignal): Promise<void> {
    if (this.status?.state === TaskState.COMPLETE) return;
    try {
      await this.#create(signal);
      await this.#set({ state: TaskState.RUNNING }, report, signal);
      await this.container.launch(signal);
      const exit = await this.container.wait(signal);
      if (exit.code !== 0 || exit.error !== "") throw exitError(exit);
    } catch (error) {
      if (signal.aborted || isRetryable(error)) throw error;
      await this.#set({ state: TaskState.FAILED }, report, signal);
      throw interrupted(
        interruptionOf(error),
        `init step ${this.name} failed: ${messageOf(error)}`,
      );
    }
    await this.#set({ state: TaskState.COMPLETE }, report, signal);
  }

  /** Returns when the sidecar is ready, or the main container has exited. Throws if it keeps failing. */
  async start(report: Report, signal: AbortSignal): Promise<void> {
    while ((await this.#main.look(signal))?.State.Running) {
      if (this.#failures > 0 && this.#isOneOff) return;
      if (this.#failures >= START_ATTEMPTS_MAX) throw failedPrecondition(this.trouble);
      try {
        return await this.#bringUp(report, signal);
      } catch (error) {
        await this.#fail(error, report, signal);
      }
    }
  }

  /** Restarts the sidecar whenever it exits or becomes unhealthy, until `signal` aborts. */
  async supervise(report: Report, signal: AbortSignal): Promise<void> {
    for (;;)
      try {
        await this.#runOnce(report, signal).catch((error: unknown) =>
          this.#fail(error, report, signal),
        );
      } catch (error) {
        if (error instanceof InvariantError) throw error;
        // The engine does not answer. What that means for the task is decided by its main container.
        await sleep(this.#clock, RESTART_DELAY_MS, signal);
      }
  }

  async stop(signal: AbortSignal, graceNs?: number): Promise<void> {
    await this.container.stop(signal, graceNs);
    // An essential container that has failed keeps that state, because it counts as the cause of its task's end.
    if (this.status && (this.status.state <= TaskState.RUNNING || !this.isEssential))
      await this.#set({ state: TaskState.SHUTDOWN }, undefined, signal);
  }

  /** A main container that never ran is deleted with its anonymous volumes, which no step may hold by then. */
  async releaseVolumes(signal: AbortSignal): Promise<void> {
    const main = await this.#main.look(signal);
    if (main?.State.Status !== "created" || anonymousVolumes(main).size === 0) return;
    await this.container.keepOutput(signal);
    await this.container.setup.delete(signal);
  }

  async *logs(read: LogRead, signal: AbortSignal): AsyncIterable<LogLine> {
    if (this.status || read.endedAtMs === undefined)
      yield* this.container.logs(read, signal, !this.#isStep);
  }

  /** Creates the container unless it has been started. Returns whether it has exited. */
  async #create(signal: AbortSignal): Promise<boolean> {
    const found = await this.container.view.find(signal);
    if (found && found.State.Status !== "created") return exitOf(found) !== null;
    await this.container.setup.prepare(signal);
    return false;
  }

  /** Starts the sidecar unless it runs, and returns when it is ready. */
  async #bringUp(report: Report, signal: AbortSignal): Promise<void> {
    const { container } = this;
    if (this.status?.state === TaskState.RUNNING) return;
    const isRestart = this.status?.state === TaskState.FAILED;
    const delayMs = Math.min(RESTART_DELAY_MS * 2 ** (this.#failures - 1), RESTART_DELAY_MS_MAX);
    if (isRestart) await sleep(this.#clock, delayMs, signal);
    const hasExited = await this.#create(signal);
    // It must not write while a backup reads its task's volumes.
    await this.#pauses?.untilResumed(this.#taskId, signal);
    using _ = await this.#pauses?.exclude(this.#taskId, signal);
    const restarts = (this.status?.restarts ?? 0) + Number(isRestart);
    await this.#set({ state: TaskState.STARTING, restarts }, report, signal);
    if (hasExited) await container.run(signal);
    if (hasHealthCheck(await container.launch(signal))) await container.untilHealthy(signal);
    else await sleep(this.#clock, SETTLE_MS, signal);
    const exit = exitOf(await container.view.inspect(signal));
    if (exit) throw exitError(exit);
    this.trouble = "";
    await this.#set({ state: TaskState.RUNNING }, report, signal);
  }

  /** One run of the sidecar. Throws the reason for its end. */
  async #runOnce(report: Report, signal: AbortSignal): Promise<never> {
    await this.#bringUp(report, signal);
    const sinceMs = this.#clock.monotonic();
    const withdraw = (reason: string): Promise<void> => {
      this.trouble = reason && `sidecar ${this.name}: ${reason}`;
      return report();
    };
    // Clear the trouble of a sidecar that runs. It may have survived a stop signal, with the earlier wait cut short
    // before it could report that.
    if ((await this.container.view.look(signal))?.State.Status === "running") await withdraw("");
    try {
      throw exitError(
        await this.container.wait(signal, withdraw, ({ isPaused }) =>
          withdraw(isPaused ? "paused" : ""),
        ),
      );
    } finally {
      if (this.#clock.monotonic() - sinceMs >= RESTART_DELAY_MS_MAX) this.#failures = 0;
    }
  }

  async #fail(error: unknown, report: Report, signal: AbortSignal): Promise<void> {
    // A non-essential sidecar that is not running records even a retryable error as a failure. Nothing else would show
    // why it does not start, as when its registry is down.
    const isUnwatched = !this.isEssential && this.status?.state !== TaskState.RUNNING;
    const isPassing = isRetryable(error) && !isUnwatched;
    if (signal.aborted || isPassing || error instanceof InvariantError) throw error;
    // It still runs if one of its hooks has failed.
    await this.container.stop(signal);
    this.#failures++;
    this.trouble = `sidecar ${this.name} failed: ${messageOf(error)}`;
    await this.#set({ state: TaskState.FAILED }, report, signal);
  }

  async #set(
    change: Partial<ExtraContainerStatus>,
    report: Report | undefined,
    signal: AbortSignal,
  ): Promise<void> {
    const found = await this.container.view.look(signal);
    const exit = found && exitOf(found);
    this.status = make("ExtraContainerStatus", {
      ...this.status,
      name: this.name,
      ...(found && { containerId: found.Id }),
      ...(exit && { exitCode: exit.code }),
      ...change,
    });
    await report?.();
  }
}
