import type { ErrorCode, ErrorDetails } from "../../lib/errors.ts";
import { addTo, deleteFrom } from "../../lib/multimap.ts";

/** Why a change was refused, as data: the same on every manager. */
export interface Refusal {
  readonly code: ErrorCode;
  readonly message: string;
  readonly details?: ErrorDetails;
}

/**
 * The claims of an object: its leases (resources that only one object may hold, such as a port or an address), and the
 * objects it refers to.
 */
export interface Claims {
  readonly owner: string;
  readonly leases: readonly string[];
  /** Leases that may be held together with other shared ones, but not with an exclusive one. */
  readonly shared: readonly string[];
  readonly references: readonly string[];
}

function taken(lease: string, holder: string): Refusal {
  return { code: "exists", message: `${lease} is already held by ${holder}` };
}

/**
 * Records who holds which lease and which objects refer to each other. Owners are `kind/id`. Conflicts are found
 * when a transaction is applied, not when it is proposed (decision 1).
 */
export class ClaimTable {
  readonly #holders = new Map<string, string>();
  readonly #sharers = new Map<string, Set<string>>();
  readonly #referrers = new Map<string, Set<string>>();

  /** Why the claims conflict with others: another owner holds one of the leases. */
  conflict({ owner, leases, shared }: Claims): Refusal | undefined {
    for (const lease of leases) {
      const holder = this.#holderBeside(lease, owner) ?? this.#sharerBeside(lease, owner);
      if (holder !== undefined) return taken(lease, holder);
    }
    for (const lease of shared) {
      const holder = this.#holderBeside(lease, owner);
      if (holder !== undefined) return taken(lease, holder);
    }
    return undefined;
  }

  #holderBeside(lease: string, owner: string): string | undefined {
    const holder = this.#holders.get(lease);
    return holder === owner ? undefined : holder;
  }

  #sharerBeside(lease: string, owner: string): string | undefined {
    for (const sharer of this.#sharers.get(lease) ?? []) if (sharer !== owner) return sharer;
    return undefined;
  }

  /** The objects that refer to `target` (`kind/id`). */
  referrersOf(target: string): ReadonlySet<string> | undefined {
    return this.#referrers.get(target);
  }

  take(claims: Claims): void {
    for (const lease of claims.leases) this.#holders.set(lease, claims.owner);
    for (const lease of claims.shared) addTo(this.#sharers, lease, claims.owner);
    for (const target of claims.references) addTo(this.#referrers, target, claims.owner);
  }

  release(claims: Claims): void {
    for (const lease of claims.leases)
      if (this.#holders.get(lease) === claims.owner) this.#holders.delete(lease);
    for (const lease of claims.shared) deleteFrom(this.#sharers, lease, claims.owner);
    for (const target of claims.references) deleteFrom(this.#referrers, target, claims.owner);
  }
}
