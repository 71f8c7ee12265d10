/** A clone is a second machine with a copy of a node's state directory (docs/troubleshooting.md). */
import { isSwarmError, SwarmError } from "../lib/errors.ts";

/** Interval at which a refused clone asks the leader again, so that it stays reported. */
export const CLONE_RETRY_MS = 4_000;

/** The leader's refusal of a clone at `addr`. `holderAddr` is where the node registered last. */
export function cloneError(nodeId: string, addr: string, holderAddr: string): SwarmError {
  const text = `another machine is node ${nodeId}, and this one has a copy of its state. Run here: swarm leave --force`;
  return new SwarmError("exists", text, { details: { clone: addr, holder: holderAddr } });
}

export function cloneRefusalOf(
  error: unknown,
): { readonly addr: string; readonly holderAddr: string } | undefined {
  if (!isSwarmError(error, "exists")) return undefined;
  const { clone: addr, holder: holderAddr = "" } = error.details;
  return addr === undefined ? undefined : { addr, holderAddr };
}
