import type { Found } from "../../manager/store/row-set.ts";
import { eachKind } from "../../manager/store/schema.ts";
import { Store } from "../../manager/store/store.ts";
import type { Identified, TableView } from "../../manager/store/table.ts";
import type { StoreView } from "../../manager/store/tables.ts";

/** Throws once the view is revoked. */
type Check = () => void;

const storeView = Object.getOwnPropertyDescriptor(Store.prototype, "view")!;

/** The revocable copies that were handed out since the last `await`, by their originals. */
const handedOut = new WeakMap<StoreView, StoreView>();

/** From now on, every store in this process revokes its views at the next `await`, so that any later use throws. */
export function revokeViews(): void {
  Object.defineProperty(Store.prototype, "view", {
    get(this: Store): StoreView {
      return untilNextAwait(storeView.get!.call(this) as StoreView);
    },
  });
}

/** A copy of `view` that is revoked at the next `await`. */
function untilNextAwait(view: StoreView): StoreView {
  let copy = handedOut.get(view);
  if (copy) return copy;
  let isRevoked = false;
  copy = revocable(view, () => {
    if (isRevoked)
      throw new Error("a view of the store was used after an await: read store.view again");
  });
  handedOut.set(view, copy);
  // The first microtask runs when the code that read the view awaits or returns. The second one leaves time for an
  // async function to return the view to its caller. An await that waits for nothing is therefore not noticed.
  queueMicrotask(() => {
    handedOut.delete(view);
    queueMicrotask(() => {
      isRevoked = true;
    });
  });
  return copy;
}

function revocable(view: StoreView, check: Check): StoreView {
  const tables = eachKind((kind) => new RevocableTable(view[kind] as TableView<Identified>, check));
  const refusal: StoreView["refusal"] = (kind, object) => {
    check();
    return view.refusal(kind, object);
  };
  return { ...tables, refusal } as unknown as StoreView;
}

class RevocableTable implements TableView<Identified> {
  readonly #table: TableView<Identified>;
  readonly #check: Check;

  constructor(table: TableView<Identified>, check: Check) {
    this.#table = table;
    this.#check = check;
  }

  get size(): number {
    this.#check();
    return this.#table.size;
  }

  get(id: string): Identified | undefined {
    this.#check();
    return this.#table.get(id);
  }

  all(): Iterable<Identified> {
    this.#check();
    return eachChecked(this.#table.all(), this.#check);
  }

  by(index: string, key: string): Found<Identified> {
    this.#check();
    return new RevocableFound(this.#table.by(index, key), this.#check);
  }

  keys(index: string): Iterable<string> {
    this.#check();
    return eachChecked(this.#table.keys(index), this.#check);
  }

  named(name: string): Found<Identified> {
    this.#check();
    return new RevocableFound(this.#table.named(name), this.#check);
  }

  resolve(ref: string): Identified {
    this.#check();
    return this.#table.resolve(ref);
  }
}

class RevocableFound implements Found<Identified> {
  readonly #found: Found<Identified>;
  readonly #check: Check;

  constructor(found: Found<Identified>, check: Check) {
    this.#found = found;
    this.#check = check;
  }

  get size(): number {
    this.#check();
    return this.#found.size;
  }

  [Symbol.iterator](): Iterator<Identified> {
    return eachChecked(this.#found, this.#check);
  }
}

function* eachChecked<T>(objects: Iterable<T>, check: Check): Generator<T> {
  for (const object of objects) {
    check();
    yield object;
  }
}
