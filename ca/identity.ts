import { X509Certificate } from "node:crypto";
// `toLegacyObject` partially loads the TLS module if it is not loaded yet, which breaks later use of TLS.
import "node:tls";
import { invalid, SwarmError } from "../lib/errors.ts";
import type { Caller } from "../proto/call.ts";
import type { NodeTlsInfo } from "../proto/generated.ts";
import type { TlsMaterial } from "../proto/node-tls.ts";
import { isIssuedBy } from "./chain.ts";
import { issuerNamesOf } from "../lib/der.ts";
import { ROLE_UNITS, type CertifiedRole, type LeafSubject } from "./leaf.ts";
import { parseBundle } from "./root.ts";

export interface NodeIdentity extends LeafSubject {
  /** Milliseconds since the epoch. */
  readonly notBeforeMs: number;
  /** Milliseconds since the epoch. */
  readonly notAfterMs: number;
}

const ROLE_BY_UNIT = new Map<string, CertifiedRole>([
  [ROLE_UNITS.manager, "manager"],
  [ROLE_UNITS.worker, "worker"],
]);

/**
 * Reads a node's certificate (DER, or PEM whose first certificate is the leaf). It is not verified here: TLS has
 * done that. Throws `unauthenticated` when it is not a node's certificate.
 */
export function parseIdentity(leaf: Buffer | string): NodeIdentity {
  const certificate = new X509Certificate(leaf);
  // The attributes are typed as strings, but Node returns arrays for repeated ones.
  const subject: Readonly<Record<string, unknown>> = { ...certificate.toLegacyObject().subject };
  const { CN: nodeId, OU: unit, O: clusterId } = subject;
  const role = typeof unit === "string" ? ROLE_BY_UNIT.get(unit) : undefined;
  if (typeof nodeId !== "string" || typeof clusterId !== "string" || role === undefined) {
    throw new SwarmError("unauthenticated", "the certificate is not one of a cluster's node");
  }
  return {
    nodeId,
    role,
    clusterId,
    notBeforeMs: Date.parse(certificate.validFrom),
    notAfterMs: Date.parse(certificate.validTo),
  };
}

/** Why a certificate is not valid at `nowMs`, as the rest of a sentence about it; null if it is valid. */
export function invalidityOf(
  { notBeforeMs, notAfterMs }: NodeIdentity,
  nowMs: number,
): string | null {
  if (nowMs > notAfterMs) return `expired at ${new Date(notAfterMs).toISOString()}`;
  return nowMs < notBeforeMs ? `is valid from ${new Date(notBeforeMs).toISOString()} on` : null;
}

/** The node that a certificate belongs to; empty if it is not that of a node. */
export function nodeIdOf(certificate: Buffer): string {
  try {
    return parseIdentity(certificate).nodeId;
  } catch {
    return "";
  }
}

/** The caller for calls that a node makes to itself, within the process. */
export function selfCaller({ certificate }: TlsMaterial): Caller {
  const { nodeId, role, clusterId } = parseIdentity(certificate);
  return { nodeId, role, clusterId, addr: "" };
}

/** A CA as identified in certificates: its subject and its public key, both DER. */
export type IssuerInfo = Pick<NodeTlsInfo, "certIssuerSubject" | "certIssuerPublicKey">;

export function issuerInfoOf(ca: X509Certificate): IssuerInfo {
  const { name, publicKey } = issuerNamesOf(ca);
  return { certIssuerSubject: name, certIssuerPublicKey: publicKey };
}

/**
 * The description of a node's certificate for the managers; root rotation depends on the issuer. Throws `invalid`
 * when the issuer's certificate is not among the node's own.
 */
export function tlsInfoOf({ certificate, roots }: TlsMaterial): NodeTlsInfo {
  const [leaf, ...intermediates] = parseBundle(certificate);
  const issuers = [...intermediates, ...parseBundle(roots)];
  const issuer = issuers.find((candidate) => leaf !== undefined && isIssuedBy(leaf, candidate));
  if (issuer === undefined) {
    throw invalid("the node's certificate was not issued by a CA it came with");
  }
  return { trustRoot: roots, ...issuerInfoOf(issuer) };
}
