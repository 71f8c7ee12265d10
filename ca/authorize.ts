import { BoundedMap } from "../lib/bounded-map.ts";
import type { Clock } from "../lib/clock.ts";
import { SwarmError } from "../lib/errors.ts";
import type { Caller } from "../proto/call.ts";
import { FORWARDED, FORWARDED_WORDS } from "../proto/rpc-client.ts";
import type { Incoming } from "../proto/rpc-server.ts";
import { parseIdentity, type NodeIdentity } from "./identity.ts";
import { PERMISSIONS, type Permission } from "./permissions.ts";
import { removedNodeError } from "./removed-node.ts";

export interface AuthorizeModules {
  readonly clock: Pick<Clock, "now">;
  /** Id of the cluster that certificates must belong to. */
  readonly clusterId: () => string;
  /** Whether the node was removed from the cluster, so that its certificate is no longer accepted. */
  readonly isBlacklisted: (nodeId: string) => boolean;
}

function denied(path: string, why: string): SwarmError {
  return new SwarmError("denied", `${path} is refused: ${why}`);
}

/** Maximum number of parsed certificates that are kept for later calls. */
const IDENTITIES_MAX = 8_192;

/** Caches parsed certificates. A node's stream presents the same object again, and other calls the same bytes. */
class Identities {
  readonly #byObject = new WeakMap<Buffer, NodeIdentity>();
  readonly #byBytes = new BoundedMap<string, NodeIdentity>(IDENTITIES_MAX);

  of(certificate: Buffer): NodeIdentity {
    const known = this.#byObject.get(certificate);
    if (known) return known;
    const bytes = certificate.toString("latin1");
    const identity = this.#byBytes.get(bytes) ?? parseIdentity(certificate);
    this.#byBytes.set(bytes, identity);
    this.#byObject.set(certificate, identity);
    return identity;
  }
}

function forwardedCaller({ metadata, path }: Incoming): Caller | null {
  const field = (key: string): string => metadata.get(key)[0]?.toString() ?? "";
  const role = field(FORWARDED.role);
  if (role === "") return null;
  if (role !== "manager" && role !== "worker" && role !== "none") {
    throw denied(path, "it is forwarded for a caller of an unknown role");
  }
  const person = field(FORWARDED_WORDS.person);
  const traceparent = field(FORWARDED_WORDS.traceparent);
  return {
    role,
    nodeId: field(FORWARDED.nodeId),
    clusterId: field(FORWARDED.clusterId),
    addr: field(FORWARDED.addr),
    ...(person !== "" && { person, verb: field(FORWARDED_WORDS.verb) }),
    ...(field(FORWARDED_WORDS.rank) && {
      rank: field(FORWARDED_WORDS.rank),
      team: field(FORWARDED_WORDS.team) || undefined,
    }),
    ...(traceparent !== "" && { traceparent }),
  };
}

function checkPermission(permission: Permission, { role }: Caller, path: string): void {
  if (permission === "anyone") return;
  if (role === "none") {
    const text = `${path} needs a valid certificate of this cluster, and the caller presented none`;
    throw new SwarmError("unauthenticated", text);
  }
  if (permission !== "node" && role !== "manager")
    throw denied(path, "the caller is not a manager of the cluster");
}

/**
 * Makes the check that every call passes before it is handled (`ServeHooks.authorize`). It identifies the caller by
 * the certificate that TLS has verified: it must be valid now, and belong to this cluster and to a node that was
 * not removed. Otherwise the caller is treated as one without a certificate, which may still join with a token. A
 * manager that forwards a call may name the original caller, which must pass the same checks.
 */
export function authorizer(modules: AuthorizeModules): (incoming: Incoming) => Caller {
  const identities = new Identities();
  const isMember = ({ nodeId, clusterId }: { nodeId: string; clusterId: string }): boolean =>
    clusterId === modules.clusterId() && !modules.isBlacklisted(nodeId);

  const directCaller = ({ certificate, addr }: Incoming): Caller => {
    const nobody: Caller = { nodeId: "", role: "none", clusterId: "", addr };
    if (certificate === undefined) return nobody;
    const identity = identities.of(certificate);
    const { nodeId, role, clusterId, notAfterMs } = identity;
    if (!isMember(identity) || modules.clock.now() > notAfterMs) return nobody;
    return { nodeId, role, clusterId, addr };
  };

  /** Tells a removed node that it was removed, so that it stops trying. */
  const refuseRemoved = ({ certificate }: Incoming): void => {
    if (certificate === undefined) return;
    const { nodeId, clusterId } = identities.of(certificate);
    if (clusterId === modules.clusterId() && modules.isBlacklisted(nodeId))
      throw removedNodeError(nodeId);
  };

  return (incoming) => {
    const { path } = incoming;
    // An RPC without a row is refused, so a forgotten one is closed rather than open.
    const permission = PERMISSIONS.get(path);
    if (permission === undefined) throw denied(path, "no caller is permitted to use it");
    // The peer of the connection is judged anew for each call. Only the parsing of its certificate is cached, so an
    // expiry or a removal also applies to connections that are open.
    const direct = directCaller(incoming);
    if (direct.role === "none" && permission !== "anyone") refuseRemoved(incoming);
    const forwarded = forwardedCaller(incoming);
    if (forwarded === null) {
      checkPermission(permission, direct, path);
      return direct;
    }
    // Any peer can send the metadata that names another caller, so it counts only from a manager. The call then has
    // that caller's rights, not the manager's.
    if (direct.role !== "manager") throw denied(path, "only managers may forward calls");
    if (forwarded.role !== "none" && !isMember(forwarded)) {
      throw denied(path, "it is forwarded for a node that is not of this cluster");
    }
    checkPermission(permission, forwarded, path);
    return forwarded;
  };
}
