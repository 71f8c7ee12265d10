import type { Caller } from "../../proto/call.ts";
import type { Service, ServiceSpec } from "../../proto/generated.ts";
import type { StoreView } from "./tables.ts";
import type { Transaction } from "./transaction.ts";

/**
 * The checks that the control API applies to every service, for the one-off runs that are created from a client's spec
 * (`swarm compose run`).
 */
export interface RunChecks {
  /** The service as it would be stored with `spec`. It must have the owner of `stored`. */
  admit(tx: Transaction, spec: ServiceSpec, stored: Service | undefined, caller: Caller): Service;
  /** Returns the spec of a one-off service with the ids of its networks. */
  resolve(view: StoreView, spec: ServiceSpec): ServiceSpec;
}
