/** Writes `Offsite.status`. */
import { make } from "../../../proto/codec.ts";
import type { Offsite, OffsiteStatus } from "../../../proto/generated.ts";
import type { Transaction } from "../../store/transaction.ts";
import type { Attempt } from "../attempt.ts";

/** The maximum number of unreadable snapshots in the status. A restore discovers further ones when it reads them. */
export const UNREADABLE_MAX = 2_000;

/** Updates the status, unless the repository's settings have changed since `seen` was read. */
export function noteStatus(tx: Transaction, seen: Offsite, change: Partial<OffsiteStatus>): void {
  const [now] = tx.view.offsite.all();
  const status = make("OffsiteStatus", { ...now?.status, ...change });
  if (now?.setAtMs === seen.setAtMs) tx.update("offsite", { ...now, status });
}

/** The off-site status during one run: a local copy, whose changes are also written to the store. */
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
