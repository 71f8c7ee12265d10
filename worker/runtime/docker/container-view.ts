import type Docker from "dockerode";
import type { ContainerInspectInfo } from "dockerode";
import { abortable, onAbort } from "../../../lib/abort.ts";
import { AutoResetEvent } from "../../../lib/auto-reset-event.ts";
import { every, type Clock } from "../../../lib/clock.ts";
import { messageOf, unavailable, onCode } from "../../../lib/errors.ts";
import { SECRET_ENV_LABEL } from "../../../contract/api/labels.ts";
import { quoteCheck, WITHHELD } from "../check-output.ts";
import type { TaskExit } from "../runtime.ts";
import { engineCall, isShortage } from "./engine-client.ts";
import type { EngineEvents } from "./engine-events.ts";

/** The engine's default number of consecutive failures that make a container unhealthy. */
const RETRIES_DEFAULT = 3;

/**
 * The exit of a container; null while it has not ended. An exit with 0 counts as success even if the engine reports
 * that one of its processes ran out of memory.
 */
export function exitOf({ State: state }: ContainerInspectInfo): TaskExit | null {
  if (state.Status === "created" || state.Running || state.Restarting || state.Paused) return null;
  if (state.ExitCode === 0) return { code: 0, error: "" };
  const error = state.Error || (state.OOMKilled ? "out of memory" : "");
  return { code: state.ExitCode, error };
}

export function hasHealthCheck({ Config }: ContainerInspectInfo): boolean {
  return (Config.Healthcheck?.Test?.[0] ?? "NONE") !== "NONE";
}

/**
 * Why a container is unhealthy: the last output of its check in one line, or else the check's exit status. Empty if it
 * is not unhealthy. An engine also reports unhealthy when it stops checking, on exit, pause or commit, so the status
 * counts only once the check has failed the configured number of times in a row.
 */
export function unhealthyReason({
  State: { Health: health },
  Config,
}: ContainerInspectInfo): string {
  const retries = Config.Healthcheck?.Retries || RETRIES_DEFAULT;
  if (health?.Status !== "unhealthy" || health.FailingStreak < retries) return "";
  const last = health.Log?.at(-1);
  const otherwise = `its health check exited with ${last?.ExitCode ?? "an error"}`;
  const detail = Config.Labels?.[SECRET_ENV_LABEL]
    ? `${otherwise}: ${WITHHELD}`
    : quoteCheck(last?.Output ?? "", otherwise);
  return `dockerexec: unhealthy container: ${detail}`;
}

/**
 * Polling interval for a container that the engine reports as unhealthy before its check has failed often enough: no
 * further event follows when it has.
 */
const RECHECK_MS = 1_000;

export interface ContainerViewModules {
  readonly clock: Clock;
  readonly docker: Docker;
  readonly events: EngineEvents;
  /** Events of containers that leave networks. @default ignored for this container */
  readonly membership?: Pick<EngineEvents, "subscribe"> | undefined;
}

/**
 * One container of a task as the engine shows it. While it is watched, its state is cached until an event reports
 * a change, as inspecting a container is expensive for the engine.
 */
export class ContainerView {
  readonly #taskId: string;
  readonly #name: string;
  readonly #modules: ContainerViewModules;
  readonly #wakeups = new Set<AutoResetEvent>();
  #seen: ContainerInspectInfo | null = null;
  #changes = 0;
  #changing: Promise<void> = Promise.resolve();
  #unsubscribe: (() => void) | null = null;
  #unsubscribeNetworks: (() => void) | undefined;

  constructor(taskId: string, name: string, modules: ContainerViewModules) {
    this.#taskId = taskId;
    this.#name = name;
    this.#modules = modules;
  }

  /** Follows the container's events until {@link unwatch}; may be called again. */
  watch(): void {
    this.#unsubscribe ??= this.#modules.events.subscribe(this.#taskId, (action) => {
      // A signal alone changes nothing.
      if (action === "kill") return;
      for (const wakeup of this.#wakeups) wakeup.set();
      // Only this class starts the container, and it invalidates the cache afterwards.
      if (action === "start") return;
      this.#changes++;
      this.#seen = null;
    });
  }

  /** Unsubscribes from the events, unless somebody still waits for one. */
  unwatch(): void {
    if (this.#wakeups.size > 0) return;
    this.#unsubscribe?.();
    this.#unsubscribe = null;
    this.#unsubscribeNetworks?.();
    this.#unsubscribeNetworks = undefined;
    this.#seen = null;
  }

  /** The cached container; null if anything may have happened to it since. */
  get cached(): ContainerInspectInfo | null {
    return this.#unsubscribe && this.#modules.events.connected ? this.#seen : null;
  }

  /** The container, from the cache if nothing has happened to it since; null if there is none. */
  async look(signal: AbortSignal): Promise<ContainerInspectInfo | null> {
    if (this.cached) return this.cached;
    const changes = this.#changes;
    const found = await this.find(signal);
    if (changes === this.#changes) this.#seen = found;
    if (found && this.#unsubscribe) this.#watchNetworks(found.Id);
    return found;
  }

  /** Events of networks name a container only by its id. */
  #watchNetworks(containerId: string): void {
    this.#unsubscribeNetworks ??= this.#modules.membership?.subscribe(containerId, (action) => {
      if (action !== "disconnect") return;
      this.#changes++;
      this.#seen = null;
      for (const wakeup of this.#wakeups) wakeup.set();
    });
  }

  /** The container's current state; null if there is none. */
  async find(signal: AbortSignal): Promise<ContainerInspectInfo | null> {
    return this.inspect(signal).catch(onCode(null, "not-found"));
  }

  /**
   * The container's current state. Throws `not-found` if there is none, and `unavailable` if the engine is short of
   * resources, which says nothing about the container.
   */
  async inspect(signal: AbortSignal): Promise<ContainerInspectInfo> {
    try {
      return await this.call((container) => container.inspect(), signal);
    } catch (error) {
      if (!isShortage(error)) throw error;
      throw unavailable(messageOf(error), { cause: error });
    }
  }

  call<T>(call: (container: Docker.Container) => Promise<T>, signal: AbortSignal): Promise<T> {
    return engineCall(() => call(this.#modules.docker.getContainer(this.#name)), signal);
  }

  /**
   * Sends the engine a request that changes the container, and invalidates the cache. An aborted request may still be
   * in progress, and the next one waits for it: otherwise the engine would treat a starting container as not running,
   * and do nothing.
   */
  async change<T>(
    call: (container: Docker.Container) => Promise<T>,
    signal: AbortSignal,
  ): Promise<T> {
    await abortable(this.#changing, signal);
    const done = call(this.#modules.docker.getContainer(this.#name));
    const settled = (): void => {
      this.#changes++;
      this.#seen = null;
    };
    this.#changing = done.then(settled, settled);
    return engineCall(() => done, signal);
  }

  #recheck(wakeup: AutoResetEvent): void {
    this.#seen = null;
    wakeup.set();
  }

  /** Calls `question` now, at each event of the container and every `periodMs` until it returns an answer. */
  async until<T>(
    signal: AbortSignal,
    question: () => Promise<T | null>,
    periodMs?: number,
  ): Promise<T> {
    const wakeup = new AutoResetEvent();
    this.#wakeups.add(wakeup);
    this.watch();
    const release = onAbort(signal, () => wakeup.set());
    const stop =
      periodMs === undefined ? null : every(this.#modules.clock, periodMs, () => wakeup.set());
    try {
      for (;;) {
        const answer = await question();
        if (answer !== null) return answer;
        const needsRecheck = this.#seen?.State.Health?.Status === "unhealthy";
        const cancel = needsRecheck
          ? this.#modules.clock.after(RECHECK_MS, () => this.#recheck(wakeup))
          : null;
        await wakeup.wait();
        cancel?.();
        signal.throwIfAborted();
      }
    } finally {
      release();
      stop?.();
      this.#wakeups.delete(wakeup);
    }
  }
}
