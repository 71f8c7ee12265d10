import { InvariantError } from "../../lib/assert.ts";
import { natureOf, type WithFaults, type Work } from "../../lib/faults.ts";
import type { Logger } from "../../lib/log.ts";

/** The wait before an object that has failed is tried again. It doubles with each failure. */
const RETRY_MS = { first: 1_000, max: 10_000 };

export interface IsolationModules extends WithFaults {
  readonly log?: Logger;
}

/**
 * Keeps an object that a loop fails for from stopping the work for the others. The object is noted as a fault, and set
 * aside for some seconds. The loop must have discarded whatever it had planned for it.
 */
export class Isolation {
  readonly #work: Omit<Work, "id">;
  readonly #modules: IsolationModules;
  /** When each object is tried again, monotonic. */
  readonly #dueAtMs = new Map<string, number>();
  /** Failures in a row of the objects that are set aside, or were released last. */
  readonly #times = new Map<string, number>();

  constructor(work: Omit<Work, "id">, modules: IsolationModules) {
    this.#work = work;
    this.#modules = modules;
  }

  /** The time until the next object is due; undefined if none is set aside. */
  get waitMs(): number | undefined {
    if (this.#dueAtMs.size === 0) return undefined;
    let earliest = Infinity;
    for (const atMs of this.#dueAtMs.values()) earliest = Math.min(earliest, atMs);
    return earliest - this.#nowMs();
  }

  has(id: string): boolean {
    return this.#dueAtMs.has(id);
  }

  /** Returns the objects that are due for another attempt, which are no longer set aside. */
  release(): readonly string[] {
    if (this.#times.size === 0) return [];
    for (const id of this.#times.keys()) if (!this.has(id)) this.#times.delete(id);
    const due = [...this.#dueAtMs].filter(([, atMs]) => atMs <= this.#nowMs()).map(([id]) => id);
    for (const id of due) this.#dueAtMs.delete(id);
    return due;
  }

  /**
   * Whether the error can be confined to one object: one object can be its cause, and the failure would be reported as
   * a fault.
   */
  mayContain(error: unknown): boolean {
    const isFault = natureOf(error) === "fault" && !(error instanceof InvariantError);
    return isFault && this.#modules.faults !== undefined;
  }

  /** @throws `error` unless {@link mayContain} holds */
  setAside(id: string, error: unknown): void {
    if (!this.mayContain(error)) throw error;
    const { faults, log } = this.#modules;
    const work = { ...this.#work, id };
    const times = Math.max(faults?.failed(work, error) ?? 0, (this.#times.get(id) ?? 0) + 1);
    // Log only the 1st, 2nd, 4th, 8th … failure: ever more rarely, but again after the system journal has dropped the
    // first line.
    if (Number.isInteger(Math.log2(times)))
      log?.error({ ...work, times, err: error }, "a loop fails for one object; the others go on");
    this.#times.set(id, times);
    const waitMs = Math.min(RETRY_MS.max, RETRY_MS.first * 2 ** (times - 1));
    this.#dueAtMs.set(id, this.#nowMs() + waitMs);
  }

  passed(id: string): void {
    if (!this.#times.delete(id)) return;
    this.#dueAtMs.delete(id);
    this.#modules.faults?.passed({ ...this.#work, id });
  }

  /**
   * The result of `step`; undefined if the object is already set aside, or is set aside because `step` throws. `step`
   * must make its changes last, so that a failure leaves none behind.
   */
  attempt<T>(id: string, step: () => T): T | undefined {
    if (this.has(id)) return undefined;
    try {
      const result = step();
      this.passed(id);
      return result;
    } catch (error) {
      this.setAside(id, error);
      return undefined;
    }
  }

  #nowMs(): number {
    return this.#modules.faults?.clock.monotonic() ?? 0;
  }
}
