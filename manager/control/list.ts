import type { Clock } from "../../lib/clock.ts";
import type { ListFilter, Page } from "../../proto/generated.ts";
import type { Kind, Objects } from "../store/schema.ts";
import type { Store } from "../store/store.ts";
import type { StoreView } from "../store/tables.ts";
import { candidates, matcher } from "./filter.ts";
import { maybeTroubled } from "./troubled-tasks.ts";

/** Objects examined between two turns of the event loop. */
const SLICE_OBJECTS = 2_000;

export interface ListQuery {
  readonly filter: ListFilter | null;
  readonly page: Page | null;
  /** Ends a long list between two slices. @default it is always completed */
  readonly signal?: AbortSignal;
}

export interface Listed<T> {
  readonly items: readonly T[];
  /** `page.after` for the next page; empty when this was the last one. */
  readonly next: string;
}

function byId(a: { readonly id: string }, b: { readonly id: string }): number {
  return a.id < b.id ? -1 : 1;
}

/** Collects objects: all of them in the given order, or, with a limit, those with the lowest ids. */
class Collected<T extends { readonly id: string }> {
  readonly #limit: number;
  readonly #found: T[] = [];
  /** Once the limit is reached: objects with a higher id are skipped. */
  #bound: string | undefined;

  /** @param limit how many objects to keep; 0 means all */
  constructor(limit: number) {
    this.#limit = limit;
  }

  add(object: T): void {
    if (this.#bound !== undefined && object.id > this.#bound) return;
    this.#found.push(object);
    // `#cut` keeps one more than the limit, to know whether there is a next page.
    if (this.#limit > 0 && this.#found.length > 2 * this.#limit + SLICE_OBJECTS) this.#cut();
  }

  take(): Listed<T> {
    if (this.#limit === 0) return { items: this.#found, next: "" };
    this.#cut();
    const items = this.#found.slice(0, this.#limit);
    return { items, next: this.#found.length > this.#limit ? (items.at(-1)?.id ?? "") : "" };
  }

  #cut(): void {
    this.#found.sort(byId);
    if (this.#found.length <= this.#limit) return;
    this.#found.length = this.#limit + 1;
    this.#bound = this.#found.at(-1)?.id;
  }
}

/**
 * Lists the objects in the current state of `view` that match the query, each as returned by `present`, which may
 * leave it out. Without a page limit, all are returned, oldest first. With a limit they are ordered by id, so that the
 * order stays the same while objects are added and removed between pages. Long lists are processed in slices.
 * @throws SwarmError `invalid` for a filter that the kind does not support
 */
export async function listObjects<K extends Kind>(
  { clock, store }: { readonly clock: Clock; readonly store: Pick<Store, "view"> },
  view: StoreView,
  kind: K,
  { filter, page, signal }: ListQuery,
  present: (object: Objects[K]) => Objects[K] | undefined = (object) => object,
): Promise<Listed<Objects[K]>> {
  const matches = matcher(store, kind, filter);
  const { limit = 0, after = "" } = page ?? {};
  const collected = new Collected<Objects[K]>(limit);
  // Copied, because the view changes during the awaits below. The objects themselves never change.
  const all = [...candidates(view, kind, filter)];
  const mayMatch = filter?.troubled ? await maybeTroubled(() => store.view, clock) : undefined;
  for (let from = 0; from < all.length; from += SLICE_OBJECTS) {
    if (from > 0) await clock.turn();
    signal?.throwIfAborted();
    for (const object of all.slice(from, from + SLICE_OBJECTS)) {
      if (mayMatch && !mayMatch(object as Objects["task"])) continue;
      const shown = object.id > after && matches(object) && present(object);
      if (shown) collected.add(shown);
    }
  }
  return collected.take();
}

/** Objects between two turns of the event loop, if much has to be looked up about each. */
const DESCRIBED_OBJECTS = 50;

/** Describes `items` in slices that yield to the event loop. Each slice sees the store's state at that moment. */
export async function describeInSlices<T, R>(
  { clock, store }: { readonly clock: Clock; readonly store: Pick<Store, "view"> },
  items: readonly T[],
  describe: (slice: readonly T[], view: StoreView) => readonly R[],
  signal: AbortSignal,
): Promise<readonly R[]> {
  const all: R[] = [];
  for (let from = 0; from < items.length; from += DESCRIBED_OBJECTS) {
    if (from > 0) await clock.turn();
    signal.throwIfAborted();
    all.push(...describe(items.slice(from, from + DESCRIBED_OBJECTS), store.view));
  }
  return all;
}
