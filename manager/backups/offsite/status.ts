/** Writes `Offsite.status`. */
import { make } from "../../../proto/codec.ts";
import type { Offsite, OffsiteStatus } from "../../../proto/generated.ts";
import type { Transaction } from "../../store/transaction.ts";
import type { Attempt } from "../attempt.ts";

/** How many snapshots the status names as unreadable. Beyond that, restores find out by themselves. */
export const UNREADABLE_MAX = 2_000;

/** Stores a change, unless the repository has been set again since it was `seen`. */
export function noteStatus(tx: Transaction, seen: Offsite, change: Partial<OffsiteStatus>): void {
  const [now] = tx.view.offsite.all();
  const status = make("OffsiteStatus", { ...now?.status, ...change });
  if (now?.setAtMs === seen.setAtMs) tx.update("offsite", { ...now, status });
}

/** The status as one run knows it. */
export class RunStatus {
  now: OffsiteStatus;
  readonly #offsite: Offsite;
  readonly #attempt: Attempt;

  constructor(offsite: Offsite, attempt: Attempt) {
    this.now = make("OffsiteStatus", { ...offsite.status });
    this.#offsite = offsite;
    this.#attempt = attempt;
  }

  /** The IDs of the snapshots that cannot be read. */
  get unreadable(): ReadonlySet<string> {
    return new Set(Object.keys(this.now.damage?.unreadable ?? {}));
  }

  note(change: Partial<OffsiteStatus>): Promise<void> {
    this.now = { ...this.now, ...change };
    return this.#attempt.record((tx) => noteStatus(tx, this.#offsite, change));
  }
}
