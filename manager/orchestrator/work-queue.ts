import { isSwarmError, messageOf } from "../../lib/errors.ts";
import { decidedBy } from "../store/asker.ts";
import type { WithStore } from "../store/controller.ts";
import { isLeadershipLoss } from "../store/store.ts";
import type { Transaction } from "../store/transaction.ts";

/** Wait before a refused transaction is planned again. */
const RETRY_DELAY_MS = 1_000;

/**
 * The objects that a controller still has to process, by key. If a transaction is not applied, the keys that its plan
 * took return to the queue. Keys added in the meantime stay for the next plan, so nothing is lost or repeated.
 */
export class WorkQueue<V> implements Iterable<readonly [string, V]> {
  readonly #waiting = new Map<string, V>();
  readonly #taken = new Map<string, V>();

  get size(): number {
    return this.#waiting.size;
  }

  add(key: string, value: V): void {
    this.#waiting.set(key, value);
  }

  [Symbol.iterator](): Iterator<readonly [string, V]> {
    return this.#waiting[Symbol.iterator]();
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
   * @throws errors that end the controller: the loss of leadership, or an error of the plan itself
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
    return undefined;
  }

  /** @returns false if the transaction was refused for a transient reason. */
  async #write(
    { store, log }: WithStore<"log">,
    plan: (tx: Transaction) => void,
    signal: AbortSignal,
  ): Promise<boolean> {
    const occasion = decidedBy("orchestrator", signal);
    try {
      await store.update((tx) => {
        this.#putBack();
        plan(tx);
      }, occasion);
      this.#taken.clear();
      return true;
    } catch (error) {
      this.#putBack();
      if (signal.aborted || isLeadershipLoss(error) || !isSwarmError(error)) throw error;
      log.warn({ code: error.code, reason: messageOf(error) }, "plan refused");
      return false;
    }
  }

  #putBack(): void {
    for (const [key, value] of this.#taken)
      if (!this.#waiting.has(key)) this.#waiting.set(key, value);
    this.#taken.clear();
  }
}
