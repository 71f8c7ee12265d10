import { linked } from "../../../lib/abort.ts";
import { sleep, type Clock } from "../../../lib/clock.ts";
import { failedPrecondition, SwarmError } from "../../../lib/errors.ts";
import { notReadyReason } from "../../../model/task-state.ts";
import type { Task } from "../../../proto/generated.ts";
import type {
  BeforeStop,
  LogLine,
  LogRead,
  OnFacts,
  TaskController,
  TaskExit,
  TaskFacts,
} from "../runtime.ts";
import type { TaskAccess } from "../task-access.ts";
import type { ProbeFaults } from "./faults.ts";
import { LoopbackCheck } from "./loopback-check.ts";
import type { Prober, TaskProber } from "./prober.ts";
import {
  nextProbeState,
  PASSING,
  planProbe,
  type ProbePlan,
  type ProbeResult,
  type ProbeState,
} from "./probe-state.ts";

/** Interval of a readiness probe until it first passes. */
const START_INTERVAL_MS = 1_000;

export interface ProbeModules {
  readonly prober: Pick<Prober, "of">;
  readonly clock: Clock;
  readonly faults: Pick<ProbeFaults, "set">;
}

/**
 * Adds a task's probes to its controller. The start lasts until the task is first ready. Later failures of the readiness
 * probe only set `notReady`; those of the liveness probe stop the task. That probe runs only in `wait`, so the task's
 * stored state tells a new swarmd whether it has begun.
 */
export class ProbedController implements TaskController {
  readonly #task: Task;
  readonly #inner: TaskController;
  readonly #modules: ProbeModules;
  readonly #prober: TaskProber;
  readonly #readiness: ProbePlan | undefined;
  readonly #liveness: ProbePlan | undefined;
  readonly #loopback: LoopbackCheck;
  #ready: ProbeState;
  #live = PASSING;
  /** Monotonic time at which the liveness probe's start period ends. */
  #liveFromMs: number | undefined;
  #facts: TaskFacts | null = null;

  constructor(task: Task, inner: TaskController, modules: ProbeModules) {
    const { readiness, liveness } = task.spec ?? {};
    this.#task = task;
    this.#inner = inner;
    this.#modules = modules;
    this.#readiness = readiness ? planProbe("readiness", readiness) : undefined;
    this.#liveness = liveness ? planProbe("liveness", liveness) : undefined;
    this.#loopback = new LoopbackCheck(task);
    // The probe state from before a restart of swarmd.
    this.#ready = { ...PASSING, failure: readiness ? notReadyReason(task) : "" };
    this.#prober = modules.prober.of(async (signal) => {
      const location = await inner.taskAccess().locate?.(signal);
      if (!location) throw new SwarmError("unimplemented", "its runtime has no probes");
      return location;
    });
  }

  get createdId(): string | undefined {
    return this.#inner.createdId;
  }

  prepare(signal: AbortSignal): Promise<void> {
    return this.#inner.prepare(signal);
  }

  async start(signal: AbortSignal, onFacts?: OnFacts): Promise<void> {
    await this.#inner.start(signal, async (facts) => onFacts?.(this.#merge(facts)));
    const plan = this.#readiness;
    if (!plan) return;
    const exit = await this.#watch(
      (inner) => this.#untilReady(plan, onFacts, inner),
      undefined,
      signal,
      undefined,
      onFacts,
    );
    if (!exit) return;
    const cause = exit.error || "it ended before it was ready";
    throw failedPrecondition(`task: exit (${exit.code}): ${cause}`);
  }

  wait(signal: AbortSignal, beforeStop?: BeforeStop, onFacts?: OnFacts): Promise<TaskExit> {
    const plan = this.#readiness;
    return this.#watch<never>(
      plan && ((inner) => this.#followReadiness(plan, onFacts, inner)),
      this.#liveness,
      signal,
      beforeStop,
      onFacts,
    );
  }

  shutdown(signal: AbortSignal, graceNs?: number): Promise<void> {
    this.#release();
    return this.#inner.shutdown(signal, graceNs);
  }

  remove(signal: AbortSignal, graceNs?: number): Promise<void> {
    this.#release();
    return this.#inner.remove(signal, graceNs);
  }

  async facts(signal: AbortSignal): Promise<TaskFacts | null> {
    const facts = await this.#inner.facts(signal);
    return facts && this.#merge(facts);
  }

  logs(read: LogRead, signal: AbortSignal): AsyncIterable<LogLine> {
    return this.#inner.logs(read, signal);
  }

  taskAccess(container?: string): TaskAccess {
    return this.#inner.taskAccess(container);
  }

  #merge(facts: TaskFacts): TaskFacts {
    this.#facts = facts;
    return { ...facts, notReady: facts.notReady || this.#ready.failure };
  }

  async #report(onFacts: OnFacts | undefined, signal: AbortSignal): Promise<void> {
    const facts = this.#facts ?? (await this.#inner.facts(signal));
    if (facts) await onFacts?.(this.#merge(facts));
  }

  /** Runs `work` and the liveness probe, until `work` returns or the task has ended. */
  async #watch<T extends undefined>(
    work: ((signal: AbortSignal) => Promise<T>) | undefined,
    liveness: ProbePlan | undefined,
    signal: AbortSignal,
    beforeStop?: BeforeStop,
    onFacts?: OnFacts,
  ): Promise<TaskExit | T> {
    let isReady = false;
    try {
      if (this.#live.failure === "") {
        const end = await first<TaskExit | T | null>(signal, [
          (inner) =>
            this.#inner.wait(inner, beforeStop, async (facts) => onFacts?.(this.#merge(facts))),
          work,
          liveness && ((inner) => this.#untilDead(liveness, inner)),
        ]);
        isReady = end === undefined;
        if (end !== null) return end;
      }
      await beforeStop?.(this.#live.failure);
      await this.#inner.shutdown(signal, this.#task.stopGracePeriodNs?.value);
      return { ...(await this.#inner.wait(signal)), error: this.#live.failure };
    } finally {
      // `wait` follows a successful start, and uses the remaining sockets.
      if (!isReady) this.#release();
    }
  }

  async #untilReady(
    plan: ProbePlan,
    onFacts: OnFacts | undefined,
    signal: AbortSignal,
  ): Promise<undefined> {
    const { clock } = this.#modules;
    const quietUntil = clock.monotonic() + (plan.startPeriodMs || plan.intervalMs);
    const remark = this.#liveness ? "; the liveness probe waits until it is first ready" : "";
    // The managers must know that the program has run.
    await this.facts(signal);
    for (;;) {
      await this.#report(onFacts, signal);
      const result = await this.#probeReadiness(plan, signal);
      if (result.kind === "passed") break;
      // A fault of the node is shown too, since it delays the start.
      const failure: ProbeResult = { kind: "failed", reason: result.reason + remark };
      if (clock.monotonic() >= quietUntil) this.#ready = nextProbeState(this.#ready, failure, plan);
      await sleep(clock, START_INTERVAL_MS, signal);
    }
    this.#ready = PASSING;
    return undefined;
  }

  async #followReadiness(
    plan: ProbePlan,
    onFacts: OnFacts | undefined,
    signal: AbortSignal,
  ): Promise<never> {
    for (let reported: string | undefined; ;) {
      if (reported !== this.#ready.failure) await this.#report(onFacts, signal);
      reported = this.#ready.failure;
      await this.#pause(plan, signal);
      this.#ready = nextProbeState(this.#ready, await this.#probeReadiness(plan, signal), plan);
    }
  }

  async #untilDead(plan: ProbePlan, signal: AbortSignal): Promise<null> {
    const { clock } = this.#modules;
    this.#liveFromMs ??= clock.monotonic() + plan.startPeriodMs;
    while (this.#live.failure === "") {
      await this.#pause(plan, signal);
      const result = await this.#probe(plan, signal);
      if (result.kind === "passed") this.#liveFromMs = -Infinity;
      else if (clock.monotonic() < this.#liveFromMs || !(await this.#canAnswer(signal))) continue;
      this.#live = nextProbeState(this.#live, result, plan);
    }
    return null;
  }

  /** A paused task cannot answer. Neither can a restarting sidecar, which may own the port. */
  async #canAnswer(signal: AbortSignal): Promise<boolean> {
    const facts = await this.#inner.facts(signal).catch(() => null);
    return facts !== null && facts.pid !== 0 && !facts.isPaused && !facts.notReady;
  }

  #pause({ intervalMs }: ProbePlan, signal: AbortSignal): Promise<void> {
    return sleep(this.#modules.clock, intervalMs, signal);
  }

  async #probeReadiness(plan: ProbePlan, signal: AbortSignal): Promise<ProbeResult> {
    const result = await this.#probe(plan, signal);
    if (result.kind === "unknown") return result;
    // After the probe, so that the socket that answered it is among them.
    const failure = await this.#loopback.failure(() => this.#prober.sockets());
    signal.throwIfAborted();
    return failure ?? result;
  }

  async #probe(plan: ProbePlan, signal: AbortSignal): Promise<ProbeResult> {
    const sinceMs = this.#modules.clock.monotonic();
    const result = await this.#prober.probe(plan, signal);
    signal.throwIfAborted();
    if (this.#inner.wasFrozenSince?.(sinceMs))
      return { kind: "unknown", reason: "it is paused for a backup" };
    const isFault = result.kind === "unknown";
    const detail = isFault ? `${plan.name} of task ${this.#task.id}: ${result.reason}` : "";
    this.#modules.faults.set(plan, detail);
    return result;
  }

  #release(): void {
    this.#prober.release();
    for (const plan of [this.#readiness, this.#liveness])
      if (plan) this.#modules.faults.set(plan, "");
  }
}

/** The outcome of the first of `works` to settle. Cancels the others and waits for them. */
async function first<T>(
  signal: AbortSignal,
  works: readonly (((signal: AbortSignal) => Promise<T>) | undefined)[],
): Promise<T> {
  using link = linked(signal);
  const running = works.flatMap((work) => work?.(link.signal) ?? []);
  try {
    return await Promise.race(running);
  } finally {
    link.abort();
    await Promise.allSettled(running);
  }
}
