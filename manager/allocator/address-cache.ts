import { decidedBy } from "../store/asker.ts";
import type { Store } from "../store/store.ts";
import type { StoreView } from "../store/tables.ts";
import type { Transaction } from "../store/transaction.ts";
import { AddressPool, holdingNow, type Holding } from "./address-pool.ts";

/** The address pool, kept in step with the allocator's transactions. */
export class AddressCache {
  readonly #store: Store;
  #pool = new AddressPool();
  /** Holdings recorded in the address pool whose transaction is not committed yet. */
  readonly #drafts = new Set<Holding>();

  constructor(store: Store) {
    this.#store = store;
  }

  get pool(): AddressPool {
    return this.#pool;
  }

  init(view: StoreView): void {
    this.#pool = AddressPool.of(view);
  }

  /** Records what an object will hold once the current transaction is committed. */
  draft(holding: Holding): void {
    this.#drafts.add(holding);
    this.#pool.put(holding);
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
    for (const { owner } of this.#drafts) this.#pool.put(holdingNow(owner, view));
    this.#drafts.clear();
  }
}
