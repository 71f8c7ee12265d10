import type { Call } from "../../proto/call.ts";
import type { Asker } from "../../proto/generated.ts";

/** The origin of a transaction: a call, or the signal of the manager's own work. */
export type Occasion = Call | AbortSignal;

/**
 * A call by a part of the manager, for decisions that should appear in the record of changes, the managers' audit
 * trail.
 */
export function decidedBy(part: string, signal: AbortSignal): Call {
  return { signal, caller: { nodeId: "", role: "manager", clusterId: "", addr: "", verb: part } };
}

export function signalOf(occasion: Occasion | undefined): AbortSignal | undefined {
  return occasion && "caller" in occasion ? occasion.signal : occasion;
}

/** The team that the caller acts for; empty if none. */
export function teamOf(occasion: Occasion | undefined): string {
  return occasion && "caller" in occasion ? (occasion.caller.team ?? "") : "";
}

/** The caller to record for a transaction; null for the manager's own work. */
export function askerOf(occasion: Occasion | undefined): Asker | null {
  if (!occasion || !("caller" in occasion)) return null;
  const { nodeId, person = "", verb = "" } = occasion.caller;
  return { person, nodeId, verb };
}
