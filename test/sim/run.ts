import { drained, Scheduler, type SimEvent } from "./scheduler.ts";
import { Trace } from "./trace.ts";
import { Violation } from "./violation.ts";

/** The limits of a run. */
export interface RunLimits {
  /** Stop after this event. */
  readonly untilEvent: number | undefined;
  /** More events than this count as a failure. */
  readonly eventsMax: number;
}

/** The loop of a simulation: processes events until the run is over or an invariant is violated. */
export class Run {
  readonly scheduler = new Scheduler();
  readonly trace = new Trace();
  violation: Violation | null = null;
  over = false;

  /** Ends the run with `error`, unless it has failed before. */
  fail(error: unknown): void {
    if (this.violation) return;
    if (error instanceof Violation) this.violation = error;
    else {
      const cause = error instanceof Error ? error : new Error(String(error));
      this.violation = new Violation("crash", cause.message);
      this.violation.stack = cause.stack ?? "";
    }
  }

  /** Ends the run if `work`, which nothing awaits, fails. */
  guard(work: Promise<unknown>): void {
    work.catch((error: unknown) => this.fail(error));
  }

  /** Processes events. After each one, `observe` checks the state and returns numbers for the trace. */
  async loop(limits: RunLimits, observe: (event: SimEvent) => readonly number[]): Promise<void> {
    const onRejection = (error: unknown): void => this.fail(error);
    process.on("unhandledRejection", onRejection);
    try {
      while (
        !this.over &&
        !this.violation &&
        this.scheduler.count < (limits.untilEvent ?? Infinity)
      )
        await this.#step(limits, observe);
    } catch (error) {
      this.fail(error);
    } finally {
      process.off("unhandledRejection", onRejection);
    }
  }

  async #step(limits: RunLimits, observe: (event: SimEvent) => readonly number[]): Promise<void> {
    const event = this.scheduler.next();
    if (this.scheduler.count > limits.eventsMax)
      throw new Violation("flood", "it never comes to rest");
    if (!event) throw new Violation("liveness", "nothing is left to happen");
    try {
      event.run();
      await drained();
    } catch (error) {
      this.fail(error);
    }
    try {
      this.trace.add(event, observe(event));
    } catch (error) {
      this.trace.add(event, []);
      this.fail(error);
    }
  }
}
