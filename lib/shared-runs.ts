import { abortable, cancelled } from "./abort.ts";
import type { Clock } from "./clock.ts";

interface Run<T> {
  readonly result: Promise<T>;
  readonly abort: AbortController;
  hasBegun: boolean;
  callers: number;
}

/**
 * Lets concurrent callers share work that only reads. For each key, one run is under way and at most one waits. A caller
 * always joins a run that has not begun, so its result includes every change that was made before the call.
 */
export class SharedRuns<T> {
  readonly #clock: Pick<Clock, "turn">;
  readonly #newest = new Map<string, Run<T>>();

  constructor(clock: Pick<Clock, "turn">) {
    this.#clock = clock;
  }

  /**
   * @param work must be equivalent for all callers with this key. Its signal aborts when the last of them has left.
   * @param signal ends only this caller's wait
   */
  async join(
    key: string,
    work: (signal: AbortSignal) => Promise<T>,
    signal: AbortSignal,
  ): Promise<T> {
    const newest = this.#newest.get(key);
    const run = newest && !newest.hasBegun ? newest : this.#queue(key, work, newest);
    run.callers++;
    try {
      return await abortable(run.result, signal);
    } finally {
      if (--run.callers === 0 && run.hasBegun) run.abort.abort(cancelled("all callers have left"));
      // Callers continue one at a time, so that hundreds of replies do not add up to one long delay.
      await this.#clock.turn();
    }
  }

  #queue(
    key: string,
    work: (signal: AbortSignal) => Promise<T>,
    previous: Run<T> | undefined,
  ): Run<T> {
    const perform = async (): Promise<T> => {
      // The previous run's error is ignored here, because its own callers get it.
      await previous?.result.catch(() => {});
      await this.#clock.turn();
      run.hasBegun = true;
      try {
        if (run.callers === 0) throw cancelled("all callers have left");
        return await work(run.abort.signal);
      } finally {
        if (this.#newest.get(key) === run) this.#newest.delete(key);
      }
    };
    const run: Run<T> = {
      result: perform(),
      abort: new AbortController(),
      hasBegun: false,
      callers: 0,
    };
    this.#newest.set(key, run);
    return run;
  }
}
