import { isSwarmError, messageOf } from "../../lib/errors.ts";
import { decidedBy } from "../store/asker.ts";
import type { WithStore } from "../store/controller.ts";
import { Isolation, type IsolationModules } from "../store/isolation.ts";
import { isLeadershipLoss } from "../store/store.ts";
import type { Transaction } from "../store/transaction.ts";

/** Wait before a refused transaction is planned again. */
const RETRY_DELAY_MS = 1_000;

/**
 * The objects that a controller still has to process, by key. If a transaction is not applied, the keys that its plan
 * took return to the queue. Keys added in the meantime stay for the next plan, so nothing is lost or repeated.
 *
 * A plan that fails is discarded whole, and made again for half as many keys, until the failing key is found. That key
 * is set aside: skipped, and retried later.
 */
export class WorkQueue<V> implements Iterable<readonly [string, V]> {
  readonly isolation: Isolation;
  readonly #loop: string;
  readonly #waiting = new Map<string, V>();
  readonly #taken = new Map<string, V>();
  readonly #aside = new Map<string, V>();
  /** How many keys one plan gets. Limited only while the queue is searched for one that fails. */
  #keysMax = Infinity;

  /** @param kind of the objects that the keys stand for */
  constructor(loop: string, kind: string, modules: IsolationModules) {
    this.#loop = loop;
    this.isolation = new Isolation({ loop, kind }, modules);
  }

  get size(): number {
    return this.#waiting.size;
  }

  /** Whether the key waits for its plan. */
  has(key: string): boolean {
    return this.#waiting.has(key);
  }

  add(key: string, value: V): void {
    (this.isolation.has(key) ? this.#aside : this.#waiting).set(key, value);
  }

  /** Returns a key that was set aside to the queue. */
  retry(key: string): void {
    const value = this.#aside.get(key);
    if (this.#aside.delete(key)) this.add(key, value as V);
  }

  [Symbol.iterator](): Iterator<readonly [string, V]> {
    if (this.#keysMax === Infinity) return this.#waiting[Symbol.iterator]();
    return this.#first()[Symbol.iterator]();
  }

  /** Takes `key` out while its plan is being written. Allowed during iteration. */
  take(key: string): void {
    const value = this.#waiting.get(key);
    if (value === undefined) return;
    this.#waiting.delete(key);
    this.#taken.set(key, value);
  }

  /**
   * Writes one transaction after another, each built by `plan`, until the queue is empty or `signal` aborts. The event
   * loop turns before each.
   * @returns milliseconds until the next attempt if a transaction was refused; otherwise undefined
   * @throws errors that end the controller: the loss of leadership, or a broken invariant
   */
  async process(
    modules: WithStore<"log" | "clock">,
    plan: (tx: Transaction) => void,
    signal: AbortSignal,
  ): Promise<number | undefined> {
    while (this.#waiting.size > 0) {
      // Other controllers have to handle the last commit too: each gets its own turn.
      await modules.clock.turn();
      if (signal.aborted) break;
      if (!(await this.#write(modules, plan, signal))) return RETRY_DELAY_MS;
    }
    this.#keysMax = Infinity;
    return undefined;
  }

  /** @returns false if the transaction was refused for a transient reason. */
  async #write(
    { store, log, faults }: WithStore<"log">,
    plan: (tx: Transaction) => void,
    signal: AbortSignal,
  ): Promise<boolean> {
    const occasion = decidedBy("orchestrator", signal);
    let offered = 0;
    let only: string | undefined;
    try {
      await store.update((tx) => {
        this.#putBack();
        offered = Math.min(this.#keysMax, this.#waiting.size);
        [only] = offered === 1 ? this.#waiting.keys() : [];
        plan(tx);
      }, occasion);
      faults?.passed({ loop: this.#loop });
      for (const key of this.#taken.keys()) this.isolation.passed(key);
      this.#taken.clear();
      this.#keysMax *= 2;
      return true;
    } catch (error) {
      this.#putBack();
      if (!signal.aborted && offered > 0 && this.isolation.mayContain(error)) {
        this.#keysMax = Math.ceil(offered / 2);
        if (only !== undefined) this.#setAside(only, error);
        return true;
      }
      if (signal.aborted || isLeadershipLoss(error) || !isSwarmError(error)) throw error;
      log.warn({ code: error.code, reason: messageOf(error) }, "plan refused");
      faults?.failed({ loop: this.#loop }, error);
      return false;
    }
  }

  #first(): readonly (readonly [string, V])[] {
    const entries: (readonly [string, V])[] = [];
    for (const entry of this.#waiting) if (entries.push(entry) >= this.#keysMax) break;
    return entries;
  }

  #setAside(key: string, error: unknown): void {
    this.isolation.setAside(key, error);
    this.#aside.set(key, this.#waiting.get(key) as V);
    this.#waiting.delete(key);
  }

  #putBack(): void {
    for (const [key, value] of this.#taken)
      if (!this.#waiting.has(key)) this.#waiting.set(key, value);
    this.#taken.clear();
  }
}
