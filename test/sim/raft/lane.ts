import type { Cancel, Clock } from "../../../lib/clock.ts";
import { RECENT_MAX_MS, type Stalls } from "../../../lib/stalls.ts";
import type { Scheduler } from "../scheduler.ts";

/** The state that a thread of a simulated process shares with the process. */
export interface Process {
  readonly name: string;
  readonly scheduler: Scheduler;
  /** False once the process has ended; none of its events happen after that. */
  alive: boolean;
  /** Called after each event of the process, once all immediate consequences have happened. */
  fail(error: unknown): void;
}

/**
 * One thread of a simulated process. Its events wait while the thread is paused, and are dropped when the process
 * has ended.
 */
export class Lane {
  readonly #process: Process;
  readonly #kind: string;
  #stoppedUntil = 0;
  /** The length of all pauses, and of the latest, if it runs to its end. */
  #stoppedUs = { total: 0, latest: 0 };

  constructor(process: Process, kind: string) {
    this.#process = process;
    this.#kind = kind;
  }

  /** Global virtual time, µs. */
  get now(): number {
    return this.#process.scheduler.now;
  }

  get alive(): boolean {
    return this.#process.alive;
  }

  /** Pauses the thread until `until`, global µs; then all due events happen. */
  stop(until: number): void {
    const addedUs = until - Math.max(this.#stoppedUntil, this.now);
    if (addedUs <= 0) return;
    this.#stoppedUs = { total: this.#stoppedUs.total + addedUs, latest: until - this.now };
    this.#stoppedUntil = until;
  }

  /** Ends a pause. */
  resume(): void {
    this.#stoppedUs.total -= Math.max(0, this.#stoppedUntil - this.now);
    this.#stoppedUntil = Math.min(this.#stoppedUntil, this.now);
  }

  /** Its pauses, as `Clock.stalls` reports them. They are known here, so no timer has to find them. */
  stalls(localMs: number): Stalls {
    const { total, latest } = this.#stoppedUs;
    const sinceUs = this.now - this.#stoppedUntil;
    const totalMs = (total + Math.min(0, sinceUs)) / 1000;
    const recentMs = Math.max(0, Math.min(latest / 1000, RECENT_MAX_MS) - Math.abs(sinceUs) / 1000);
    return { totalMs, awakeMs: localMs - totalMs, recentMs };
  }

  /** Runs `run` in this thread after `delay` µs. */
  after(delay: number, [what, detail]: readonly [string, unknown?], run: () => void): void {
    const { scheduler, name } = this.#process;
    const label = `${this.#kind}${what}`;
    scheduler.after(delay, [name, label, detail], () => this.#enter([label, detail], run));
  }

  #enter(label: readonly [string, unknown?], run: () => void): void {
    if (!this.#process.alive) return;
    const left = this.#stoppedUntil - this.now;
    if (left > 0)
      this.#process.scheduler.after(left, [this.#process.name, ...label], () =>
        this.#enter(label, run),
      );
    else run();
  }

  sleep(delay: number, what: string): Promise<void> {
    return new Promise((resolve) => this.after(delay, [what], resolve));
  }

  /** Reports the failure of work that is not awaited. */
  guard(work: Promise<unknown>): void {
    work.catch((error: unknown) => this.#process.fail(error));
  }
}

/** A machine's clock, with its own offset and rate, which faults can change. */
export class SimClock {
  readonly #scheduler: Scheduler;
  #rate = 1;
  #localMs: number;
  #sinceUs = 0;
  #wallOffsetMs: number;

  /** @param wallMs initial time of the wall clock; random when it is 0 */
  constructor(scheduler: Scheduler, offsetMs: number, wallMs = 0) {
    this.#scheduler = scheduler;
    this.#localMs = offsetMs;
    this.#wallOffsetMs = wallMs === 0 ? 0 : wallMs - offsetMs;
  }

  /** Local milliseconds. */
  get now(): number {
    return this.#localMs + ((this.#scheduler.now - this.#sinceUs) / 1000) * this.#rate;
  }

  /** Sets the clock's speed in local seconds per real second. */
  setRate(rate: number): void {
    this.#localMs = this.now;
    this.#sinceUs = this.#scheduler.now;
    this.#rate = rate;
  }

  /** Sets the wall clock forward, or back if `ms` is negative. Timers are not affected. */
  advanceWall(ms: number): void {
    this.#wallOffsetMs += ms;
  }

  /** The clock as a thread of the machine uses it. */
  on(lane: Lane): Clock {
    return {
      now: () => Math.floor(this.now + this.#wallOffsetMs),
      monotonic: () => this.now,
      after: (ms, fire): Cancel => {
        let cancelled = false;
        lane.after((ms * 1000) / this.#rate, ["timer"], () => {
          if (!cancelled) fire();
        });
        return () => {
          cancelled = true;
        };
      },
      turn: () => lane.sleep(0, "turn"),
      stalls: () => lane.stalls(this.now),
    };
  }
}
