import { decidedBy } from "../store/asker.ts";
import type { Store } from "../store/store.ts";
import type { StoreView } from "../store/tables.ts";
import type { Transaction } from "../store/transaction.ts";
import { AddressBook, holdingNow, type Holding } from "./address-book.ts";

/** The address book, kept in step with the allocator's transactions. */
export class Ledger {
  readonly #store: Store;
  #book = new AddressBook();
  /** Holdings recorded in the address book whose transaction is not committed yet. */
  readonly #drafts = new Set<Holding>();

  constructor(store: Store) {
    this.#store = store;
  }

  get book(): AddressBook {
    return this.#book;
  }

  init(view: StoreView): void {
    this.#book = AddressBook.of(view);
  }

  /** Records what an object will hold once the current transaction is committed. */
  draft(holding: Holding): void {
    this.#drafts.add(holding);
    this.#book.put(holding);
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
    for (const { owner } of this.#drafts) this.#book.put(holdingNow(owner, view));
    this.#drafts.clear();
  }
}
