import type Docker from "dockerode";
import { linked, onAbort } from "../../../lib/abort.ts";
import { AutoResetEvent } from "../../../lib/auto-reset-event.ts";
import { every, sleep, type Cancel, type Clock } from "../../../lib/clock.ts";
import { deadline } from "../../../lib/deadline.ts";
import { isSwarmError, messageOf, type SwarmError } from "../../../lib/errors.ts";
import { Scope } from "../../../lib/scope.ts";
import { awakeTime } from "../../../lib/stalls.ts";
import type { Observation } from "../../conditions/damper.ts";
import type { RuntimeHealth } from "../runtime.ts";
import { engineCall } from "./engine-client.ts";
import type { EngineEvents } from "./engine-events.ts";
import { storagePaths, type StorageInfo } from "./storage-paths.ts";

const PING_PERIOD_MS = 5_000;
/** Long enough for a machine that is short of CPU. */
const PING_TIMEOUT_MS = 5_000;
/** Interval between pings, and between evaluations, while the engine's state is uncertain. */
const DOUBT_PERIOD_MS = 500;

/** An engine that has closed its connections is down after this time. */
export const DOWN_MS = 2_000;
/** Otherwise it counts as hung after this many unanswered pings. */
const HUNG_PINGS = 2;

/** Unlike a ping, `info` needs containerd. It is slow on a machine with many images. */
const INFO_PERIOD_MS = 10_000;
const INFO_TIMEOUT_MS = 30_000;

const PROBE_PERIOD_MS = 10_000;
/** How long a successful test container counts as proof that the engine works. */
const PROBE_VALID_MS = 30_000;

/** The fields that are used from the engine's `info` response. */
interface HealthInfo extends StorageInfo {
  readonly LiveRestoreEnabled?: boolean;
}

export interface EngineHealthModules {
  readonly docker: Pick<Docker, "ping" | "info">;
  readonly events: Pick<EngineEvents, "connected" | "connections" | "onInterrupted">;
  /** Runs a test container. Returns why that failed; empty if it did not. */
  readonly probe: (signal: AbortSignal) => Promise<string>;
  readonly clock: Clock;
}

/** Tracks the engine's health: it may be down, hung, or responsive but unable to run containers. */
export class EngineHealth implements RuntimeHealth {
  readonly #modules: EngineHealthModules;
  readonly #scope: Scope;
  readonly #listeners = new Set<() => void>();
  readonly #guards = new Set<() => void>();
  readonly #pingNow = new AutoResetEvent();
  /** When the first unanswered ping was sent; null if there is none. */
  #silentSince: number | null = null;
  #failedPings = 0;
  /** The error of the last ping, if it was refused. */
  #refusal = "";
  #isInfoLate = false;
  #info: HealthInfo | undefined;
  #probed = { atMs: -Infinity, failure: "" };
  #probing: Promise<void> | undefined;
  #trouble: Observation | undefined;
  #awaySince = Infinity;
  #stopJudging: Cancel | undefined;

  /** Watches the engine until `signal` aborts. */
  constructor(modules: EngineHealthModules, signal: AbortSignal) {
    this.#modules = modules;
    this.#scope = new Scope(signal);
  }

  get trouble(): Observation | undefined {
    return this.#trouble;
  }

  get storage(): readonly string[] {
    return this.#info ? storagePaths(this.#info) : [];
  }

  /** For how long the engine has been down or hung; negative while it is neither. */
  get awayMs(): number {
    return this.#modules.clock.monotonic() - this.#awaySince;
  }

  /** Whether containers outlive the engine. */
  get hasLiveRestore(): boolean {
    return this.#info?.LiveRestoreEnabled ?? false;
  }

  onChange(listener: () => void): () => void {
    this.#listeners.add(listener);
    return () => this.#listeners.delete(listener);
  }

  /** Runs `work`. While the engine is unavailable, `loss` is polled, and its first error aborts the work. */
  async guard<T>(
    loss: () => SwarmError | undefined,
    work: (signal: AbortSignal) => Promise<T>,
    signal: AbortSignal,
  ): Promise<T> {
    using link = linked(signal);
    const check = (): void => {
      const error = this.awayMs >= 0 ? loss() : undefined;
      if (error) link.abort(error);
    };
    check();
    link.signal.throwIfAborted();
    this.#guards.add(check);
    try {
      return await work(link.signal);
    } finally {
      this.#guards.delete(check);
    }
  }

  /** Whether the engine cannot run any container. Call it after the engine has failed to run one. */
  async isFailing(): Promise<boolean> {
    const { atMs, failure } = this.#probed;
    if (failure === "" && this.#modules.clock.monotonic() - atMs >= PROBE_VALID_MS)
      await this.#probe();
    return this.#probed.failure !== "";
  }

  async run(): Promise<void> {
    const release = this.#modules.events.onInterrupted(() => this.#pingNow.set());
    this.#scope.run((signal) => this.#pings(signal));
    this.#scope.run((signal) => this.#infos(signal));
    try {
      await this.#scope.join();
    } finally {
      release();
      this.#stopJudging?.();
    }
  }

  async #pings(signal: AbortSignal): Promise<void> {
    const { clock } = this.#modules;
    const wake = (): void => this.#pingNow.set();
    onAbort(signal, wake);
    for (;;) {
      await this.#ping(signal);
      const cancel = clock.after(this.#failedPings > 0 ? DOUBT_PERIOD_MS : PING_PERIOD_MS, wake);
      await this.#pingNow.wait();
      cancel();
    }
  }

  async #ping(signal: AbortSignal): Promise<void> {
    const { docker, clock } = this.#modules;
    signal.throwIfAborted();
    this.#silentSince ??= awakeTime(clock);
    this.#judge();
    using limit = deadline(clock, PING_TIMEOUT_MS, signal);
    try {
      await engineCall(() => docker.ping(), limit.signal);
      this.#silentSince = null;
      this.#failedPings = 0;
      this.#refusal = "";
    } catch (error) {
      signal.throwIfAborted();
      this.#failedPings++;
      this.#refusal = isSwarmError(error, "deadline") ? "" : messageOf(error);
    }
    this.#judge();
  }

  async #infos(signal: AbortSignal): Promise<void> {
    const { docker, clock } = this.#modules;
    for (;;) {
      using limit = deadline(clock, INFO_TIMEOUT_MS, signal);
      try {
        this.#info = await engineCall<HealthInfo>(() => docker.info(), limit.signal);
        this.#isInfoLate = false;
      } catch (error) {
        signal.throwIfAborted();
        // A failed ping already explains the delay.
        this.#isInfoLate = isSwarmError(error, "deadline") && this.#failedPings === 0;
      }
      this.#judge();
      const isDue = clock.monotonic() - this.#probed.atMs >= PROBE_PERIOD_MS;
      if (this.#probed.failure !== "" && isDue && this.awayMs < 0) await this.#probe();
      await sleep(clock, this.#isInfoLate ? DOUBT_PERIOD_MS : INFO_PERIOD_MS, signal);
    }
  }

  /** Tasks that fail at the same time share one test container. */
  #probe(): Promise<void> {
    const { probe, clock } = this.#modules;
    this.#probing ??= probe(this.#scope.signal)
      .then((failure) => {
        this.#probed = { atMs: clock.monotonic(), failure };
        this.#judge();
      })
      .finally(() => (this.#probing = undefined));
    return this.#probing;
  }

  #diagnosis(): Observation | undefined {
    const { clock, events } = this.#modules;
    const silentMs = awakeTime(clock) - (this.#silentSince ?? Infinity);
    // With socket activation, systemd accepts the connections of an engine that is down.
    const hasClosed = this.#refusal !== "" || (events.connections > 0 && !events.connected);
    const wasDown = this.#trouble?.reason === "engine-down";
    const isDown = silentMs >= DOWN_MS && (hasClosed || wasDown);
    if (isDown) return { reason: "engine-down", detail: this.#refusal || "it does not answer" };
    if (this.#failedPings >= HUNG_PINGS && !hasClosed)
      return {
        reason: events.connected ? "engine-hung" : "engine-down",
        detail: "it does not answer",
      };
    if (this.#isInfoLate)
      return { reason: "engine-hung", detail: "it answers only pings, so containerd may hang" };
    const { failure } = this.#probed;
    return failure === "" ? undefined : { reason: "engine-failing", detail: failure };
  }

  #judge(): void {
    if (this.#scope.signal.aborted) return;
    const { clock } = this.#modules;
    const found = this.#diagnosis();
    const isAway = found !== undefined && found.reason !== "engine-failing";
    this.#awaySince = isAway ? Math.min(this.#awaySince, clock.monotonic()) : Infinity;
    if (found?.reason !== this.#trouble?.reason) {
      this.#trouble = found;
      for (const listener of this.#listeners) listener();
    }
    for (const check of this.#guards) check();
    if (isAway || this.#silentSince !== null)
      this.#stopJudging ??= every(clock, DOUBT_PERIOD_MS, () => this.#judge());
    else {
      this.#stopJudging?.();
      this.#stopJudging = undefined;
    }
  }
}
