import { NOT_A_MEMBER } from "../contract/unknown-node.ts";
import { isSwarmError, SwarmError } from "../lib/errors.ts";

/** The next step for a node that cannot prove its identity. Its swarmd is running. */
export const REJOIN =
  "Run 'swarm leave --force' on this node, then join it again with a token: " +
  "'swarm join-token worker' on a manager tells how.";

/** Key of `details` that distinguishes this refusal from temporary ones. */
const REMOVED = "removed";

export function removedNodeError(nodeId: string): SwarmError {
  const text =
    `node ${nodeId} was removed from the swarm: leave it ("swarm leave --force"), ` +
    "then join again if it is to come back";
  return new SwarmError("unauthenticated", text, { details: { [REMOVED]: nodeId } });
}

export function isRemovedNodeError(error: unknown): boolean {
  return isSwarmError(error, "unauthenticated") && error.details[REMOVED] !== undefined;
}

/** Key of `details` for a node of which the leader has no record. */
const UNKNOWN = "unknown-node";

/**
 * For a node that has a valid certificate but no record. Its tasks go on, because restoring a later backup of the state
 * may bring the record back.
 */
export function unknownNodeError(nodeId: string): SwarmError {
  const text = `node ${nodeId} ${NOT_A_MEMBER}, whose state may have been restored from before it joined. ${REJOIN}`;
  return new SwarmError("not-found", text, { details: { [UNKNOWN]: nodeId } });
}

export function isUnknownNodeError(error: unknown): boolean {
  return isSwarmError(error, "not-found") && error.details[UNKNOWN] !== undefined;
}
