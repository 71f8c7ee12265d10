import type { Kind } from "../store/schema.ts";
import type { StoreView } from "../store/tables.ts";
import type { Transaction } from "../store/transaction.ts";

/** Rewrites one old form of the replicated state as today's form. */
export interface Conversion {
  /** Names the conversion in the log, in `swarm doctor` and in the record of changes. */
  readonly name: string;
  /** The kind of the objects whose IDs `pending` returns. */
  readonly kind: Kind;
  /** What the log says instead of the usual line, if the conversion changes how the swarm behaves. */
  readonly notice?: string;
  /** The IDs of the objects that have the old form. It runs at every failover, so it must be cheap, and must not scan tasks. */
  pending(view: StoreView): readonly string[];
  /** Set if users can still create the old form, or the conversion waits for something: each change of an object of this kind repeats the `pending` of all such conversions, which therefore must not scan a large table. */
  readonly watches?: Kind;
  /**
   * Converts one object, with everything that has to change together with it. It makes no change if the object is gone or
   * already converted.
   * @throws if the object cannot be converted, which leaves it untouched
   */
  convert(tx: Transaction, id: string, nowMs: number): void;
}
