import type { KeyObject } from "node:crypto";
import { failedPrecondition, invalid } from "../lib/errors.ts";
import { IssuanceState, NodeState, type Node, type RootCa } from "../proto/generated.ts";
import { rootCaOf } from "./bootstrap.ts";
import { issuerInfoOf, type IssuerInfo } from "./identity.ts";
import {
  crossSign,
  normalizePem,
  parseRoots,
  parseSigningRoot,
  rootDigest,
  type CaModules,
  type SigningRoot,
} from "./root.ts";

/** Maximum number of nodes told to renew at once. */
const MARK_MAX = 30;
/** Minimum remaining lifetime of a root provided by a user: one year. */
const REMAINING_MIN_MS = 31_536_000_000;

/**
 * The next steps of a root rotation. {@link beginRotation} starts it: from then on the next root's key signs, and a
 * cross-signed intermediate leads from those certificates to the current root. Nodes are marked for renewal until
 * each has such a certificate; then {@link finishRotation} makes the next root the cluster's root.
 */
export interface RotationPlan {
  /** Nodes to mark now ({@link markForRotation}). */
  readonly mark: readonly string[];
  /** Nodes without a certificate of the next root. When there are none left, the rotation can finish. */
  readonly waitingFor: readonly string[];
}

/**
 * The roots that nodes must trust, PEM; during a rotation also the next one. When a cluster was restored from a
 * backup, or a manager certifies itself after a long time, some nodes may already have seen the end of the
 * rotation.
 */
export function trustedRoots({ caCert, rootRotation }: RootCa): string {
  return rootRotation ? normalizePem(`${caCert}${rootRotation.caCert}`) : caCert;
}

function isSameIssuer(left: IssuerInfo, right: IssuerInfo): boolean {
  return (
    Buffer.compare(left.certIssuerSubject, right.certIssuerSubject) === 0 &&
    Buffer.compare(left.certIssuerPublicKey, right.certIssuerPublicKey) === 0
  );
}

function isMarkable({ certificate }: Node): boolean {
  const state = certificate?.state;
  return state === IssuanceState.ISSUED || state === IssuanceState.FAILED;
}

/** Ready nodes renew at once; the others when they come back. */
function byReadiness(left: Node, right: Node): number {
  const rank = ({ status }: Node): number => (status?.state === NodeState.READY ? 0 : 1);
  return rank(left) - rank(right);
}

/**
 * Whether a node was admitted but never registered and is gone: its join was interrupted. It uses no certificate, and
 * joins as a new node if it comes back.
 */
function neverJoined({ description, status }: Node): boolean {
  return !description?.hostname && status?.state === NodeState.DOWN;
}

/** The next steps of the current rotation. `nodes` are all nodes of the cluster. */
export function planRotation(rootCa: RootCa, nodes: readonly Node[]): RotationPlan {
  const next = rootCa.rootRotation && parseRoots(rootCa.rootRotation.caCert)[0];
  if (!next) return { mark: [], waitingFor: [] };
  const issuer = issuerInfoOf(next);
  const waiting = nodes.filter((node) => {
    const reported = node.description?.tlsInfo;
    return !neverJoined(node) && (!reported || !isSameIssuer(reported, issuer));
  });
  const mark = waiting.filter(isMarkable).sort(byReadiness).slice(0, MARK_MAX);
  return { mark: mark.map(({ id }) => id), waitingFor: waiting.map(({ id }) => id) };
}

/** Marks the node to renew its certificate. Returns it unchanged if it is about to renew anyway. */
export function markForRotation(node: Node): Node {
  if (node.certificate === null || !isMarkable(node)) return node;
  return { ...node, certificate: { ...node.certificate, state: IssuanceState.ROTATE } };
}

function isSameRoot(left: string, right: string): boolean {
  return left !== "" && right !== "" && rootDigest(left).equals(rootDigest(right));
}

/** Comparing keys of different types leaves an error in OpenSSL's queue, which makes the next import of a key fail. */
function isSameKey(left: KeyObject, right: KeyObject): boolean {
  return left.asymmetricKeyType === right.asymmetricKeyType && left.equals(right);
}

/** A root that a user provides, in its normal form. Throws `invalid` when it cannot sign, is not valid yet, or ends soon. */
export function checkRoot(given: SigningRoot, now: number): SigningRoot {
  const usable = parseSigningRoot(given);
  const [root] = parseRoots(usable.certificate);
  if (root && Date.parse(root.validFrom) > now)
    throw invalid(`the new CA certificate is not valid before ${root.validFrom}`);
  if (root && Date.parse(root.validTo) - now < REMAINING_MIN_MS) {
    throw invalid(`the new CA certificate ends within a year: ${root.validTo}`);
  }
  return usable;
}

function checkNext(next: SigningRoot, current: string, now: number): SigningRoot {
  const usable = checkRoot(next, now);
  const [root] = parseRoots(usable.certificate);
  const [present] = parseRoots(current);
  if (root && present && isSameKey(root.publicKey, present.publicKey)) {
    throw invalid("the new CA certificate has the same key as the current one");
  }
  return usable;
}

/**
 * Starts a rotation to `next`, in place of a current one. If `next` is the current root, the current rotation is
 * cancelled. Returns the cluster's new CA state. Throws `invalid` when `next` cannot be used as a root, and
 * `failed-precondition` when the cluster has no key to cross-sign it with.
 */
export async function beginRotation(
  rootCa: RootCa,
  next: SigningRoot,
  modules: CaModules,
): Promise<RootCa> {
  const { caCert, caKey } = rootCa;
  if (isSameRoot(next.certificate, caCert)) return { ...rootCa, rootRotation: null };
  const usable = checkNext(next, caCert, modules.clock.now());
  if (caKey === "") {
    throw failedPrecondition("the cluster does not hold the key of its CA");
  }
  const current = { certificate: caCert, key: caKey };
  const crossSignedCaCert = await crossSign(current, usable.certificate, modules);
  const rootRotation = { caCert: usable.certificate, caKey: usable.key, crossSignedCaCert };
  return { ...rootCa, rootRotation };
}

/** The cluster's CA state after the rotation: the next root, and new join tokens with its digest. */
export function finishRotation(rootCa: RootCa, modules: Pick<CaModules, "random">): RootCa {
  const { rootRotation, lastForcedRotation } = rootCa;
  if (rootRotation === null) return rootCa;
  const { caCert, caKey } = rootRotation;
  return { ...rootCaOf({ certificate: caCert, key: caKey }, modules), lastForcedRotation };
}
