import { decidedBy } from "../store/asker.ts";
import type { Store } from "../store/store.ts";
import type { StoreView } from "../store/tables.ts";
import type { Transaction } from "../store/transaction.ts";
import { Allocations, holdingNow, type Holding } from "./allocations.ts";

/** The allocated addresses, kept in step with the allocator's transactions. */
export class AllocationCache {
  readonly #store: Store;
  #allocations = new Allocations();
  /** Holdings recorded in the allocations whose transaction is not committed yet. */
  readonly #drafts = new Set<Holding>();

  constructor(store: Store) {
    this.#store = store;
  }

  get allocations(): Allocations {
    return this.#allocations;
  }

  init(view: StoreView): void {
    this.#allocations = Allocations.of(view);
  }

  /** Records what an object will hold once the current transaction is committed. */
  draft(holding: Holding): void {
    this.#drafts.add(holding);
    this.#allocations.put(holding);
  }

  /** Like `store.update`, but discards the drafts of `build` before each retry and when the update fails. */
  async update<T>(build: (tx: Transaction) => T, signal: AbortSignal): Promise<T> {
    const store = this.#store;
    const occasion = decidedBy("allocator", signal);
    try {
      return await store.update((tx) => {
        this.#dropDrafts(tx.view);
        return build(tx);
      }, occasion);
    } catch (error) {
      this.#dropDrafts(store.view);
      throw error;
    } finally {
      this.#drafts.clear();
    }
  }

  #dropDrafts(view: StoreView): void {
    for (const { owner } of this.#drafts) this.#allocations.put(holdingNow(owner, view));
    this.#drafts.clear();
  }
}
