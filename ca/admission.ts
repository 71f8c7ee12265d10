import { createHash } from "node:crypto";
import { failedPrecondition } from "../lib/errors.ts";
import { newId } from "../lib/ids.ts";
import { isAddressIn } from "../lib/subnet.ts";
import { isMadeAhead } from "../lib/schedule.ts";
import { make } from "../proto/codec.ts";
import {
  IssuanceState,
  NodeAvailability,
  NodeMembership,
  NodeRole,
  type IssueNodeCertificateRequest,
  type JoinToken,
  type Node,
} from "../proto/generated.ts";

/** The role and settings that a join token grants a node. The cluster's own two tokens grant only a role. */
export interface Grant {
  readonly role: NodeRole;
  readonly spec: JoinToken["spec"];
}

/** The node that asks to be admitted, and the time of the request. */
interface Requester {
  /** The remote address of the connection, as seen by the manager that accepted it. */
  readonly addr: string;
  readonly now: number;
}

/** Why a token no longer admits nodes; undefined while it is usable. */
export function spentBy({ spec, uses, meta }: JoinToken, now: number): string | undefined {
  const { expiresAtMs = 0, usesMax = 0 } = spec ?? {};
  if (expiresAtMs !== 0 && now >= expiresAtMs)
    return `expired at ${new Date(expiresAtMs).toISOString()}`;
  // Otherwise a one-hour token created while a clock was a year ahead would be valid for a year.
  const createdAtMs = meta?.createdAtMs ?? 0;
  if (expiresAtMs !== 0 && isMadeAhead(createdAtMs, expiresAtMs, now))
    return `was created at ${new Date(createdAtMs).toISOString()}, which is in the future by the leader's clock`;
  return usesMax !== 0 && uses >= usesMax
    ? `has admitted ${uses} of ${usesMax} nodes already`
    : undefined;
}

/**
 * What a user-created token grants the joining node.
 * @throws SwarmError `failed-precondition` when it is used up or expired, or does not admit the requester's address
 */
export function grantOf(token: JoinToken, { addr, now }: Requester): Grant {
  const { id, spec } = token;
  const name = spec?.annotations?.name || id;
  const from = spec?.from ?? [];
  const isFromThere = from.length === 0 || isAddressIn(addr, from);
  const why =
    spentBy(token, now) ??
    (isFromThere ? undefined : `admits nodes from ${from.join(", ")}, and this one is at ${addr}`);
  if (why === undefined) return { role: spec?.role ?? NodeRole.WORKER, spec };
  throw failedPrecondition(
    `the join token ${name} ${why}. Make another one on a manager: swarm join-token create`,
  );
}

/**
 * The id of the node that a request admits. It is derived from the request, whose key is random, so that a node
 * that repeats its request after a lost answer keeps its id.
 */
export function idFor(csr: string): string {
  const digest = createHash("sha256").update(csr).digest();
  return newId({ bytes: (count) => digest.subarray(0, count) });
}

/** Availabilities are numbered by strictness: active, paused, drained. */
function stricter(left: NodeAvailability, right: NodeAvailability): NodeAvailability {
  return left > right ? left : right;
}

/** A node that was just admitted with a token and waits for its certificate. From now on the user owns its spec. */
export function newNode(
  { csr, availability }: IssueNodeCertificateRequest,
  { role, spec }: Grant,
): Node {
  const id = idFor(csr);
  return make("Node", {
    id,
    role,
    spec: make("NodeSpec", {
      annotations: make("Annotations", { labels: spec?.annotations?.labels ?? {} }),
      desiredRole: role,
      membership: NodeMembership.ACCEPTED,
      availability: stricter(availability, spec?.availability ?? NodeAvailability.ACTIVE),
    }),
    status: make("NodeStatus"),
    certificate: make("Certificate", { role, csr, state: IssuanceState.PENDING, cn: id }),
  });
}
