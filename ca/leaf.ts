import { NS_PER_MS } from "../lib/units.ts";
import { X509Certificate, type KeyObject } from "node:crypto";
import { isIP } from "node:net";
import ipaddr from "ipaddr.js";
import type { Caller } from "../proto/call.ts";
import { NodeRole } from "../proto/generated.ts";
import { verifyCsr } from "./csr.ts";
import { element, issuerNamesOf, oid, sequence, TAG, type IssuerNames } from "../lib/der.ts";
import { BACKDATE_MS, normalizePem, type CaModules, type SigningRoot } from "./root.ts";
import { extension, issuerKeyId, parseCaKey, signCertificate, subjectKeyId } from "./x509.ts";
import { DEFAULTS } from "../contract/defaults.ts";

export type CertifiedRole = Exclude<Caller["role"], "none">;

/** Organisational unit of each role; `swarm-manager` is also the server name of managers. */
export const ROLE_UNITS: Readonly<Record<CertifiedRole, string>> = {
  manager: "swarm-manager",
  worker: "swarm-worker",
};
/** Server name of managers for callers without a certificate. */
export const CA_SERVER_NAME = "swarm-ca";
/** The minimum certificate lifetime that a cluster can set. */
const CERTIFICATE_EXPIRY_MIN_MS = 3_600_000;

export interface LeafSubject {
  readonly nodeId: string;
  readonly role: CertifiedRole;
  readonly clusterId: string;
}

/**
 * The subject of a server certificate: for the managers' access port, or for a site of the HTTPS proxy. It is no node's
 * identity, and cannot authenticate a client.
 */
interface ServerSubject {
  /** DNS names and IP addresses. */
  readonly hosts: readonly string[];
  readonly commonName?: string;
}

/** The signing CA, and the certificates that accompany each leaf. */
export interface LeafIssuer extends SigningRoot {
  /** PEM appended to each leaf: the cross-signed root during a root rotation, otherwise empty. */
  readonly intermediates: string;
}

export function certifiedRole(role: NodeRole): CertifiedRole {
  return role === NodeRole.MANAGER ? "manager" : "worker";
}

/**
 * Lifetime of a node's certificate in milliseconds, from the cluster's setting in nanoseconds. Values below an hour
 * count as unset, as in swarm mode.
 */
export function certificateExpiryMs(configuredNs: number): number {
  const ms = configuredNs / NS_PER_MS;
  return ms < CERTIFICATE_EXPIRY_MIN_MS ? DEFAULTS.certificateExpiryMs : ms;
}

export interface OpenIssuer extends IssuerNames {
  readonly key: KeyObject;
  readonly keyIdExtension: Buffer;
  readonly notAfterMs: number;
  /** Normalized PEM, or empty. */
  readonly intermediates: string;
}

/** Parses an issuer. Throws `invalid` when its key is unusable. */
export function openIssuer({ certificate, key, intermediates }: LeafIssuer): OpenIssuer {
  const root = new X509Certificate(certificate);
  return {
    ...issuerNamesOf(root),
    key: parseCaKey(key),
    keyIdExtension: issuerKeyId(root),
    notAfterMs: Date.parse(root.validTo),
    intermediates: intermediates === "" ? "" : normalizePem(intermediates),
  };
}

/** The tag numbers of `dNSName` and `iPAddress` among the alternative names. */
const DNS_NAME = 2;
const IP_ADDRESS = 7;

/** Not a CA; digital signature only, since RFC 8813 forbids key encipherment for ECDSA keys. */
const USAGES: readonly Buffer[] = [
  extension("2.5.29.19", sequence(), true),
  extension("2.5.29.15", element(TAG.bits, Uint8Array.of(7, 0b1000_0000)), true),
];
const TLS_SERVER = oid("1.3.6.1.5.5.7.3.1");
const TLS_CLIENT = oid("1.3.6.1.5.5.7.3.2");

/** O, OU and CN. */
function nameOf(subject: LeafSubject | ServerSubject): Buffer {
  const attributes: Readonly<Record<string, string>> =
    "hosts" in subject
      ? { "2.5.4.3": subject.commonName ?? "Skep access port" }
      : {
          "2.5.4.10": subject.clusterId,
          "2.5.4.11": ROLE_UNITS[subject.role],
          "2.5.4.3": subject.nodeId,
        };
  return sequence(
    ...Object.entries(attributes).map(([id, value]) =>
      element(TAG.set, sequence(oid(id), element(TAG.utf8, Buffer.from(value)))),
    ),
  );
}

function alternativeNames(subject: LeafSubject | ServerSubject): readonly Buffer[] {
  const dns = (name: string): Buffer => element(TAG.implicit + DNS_NAME, Buffer.from(name));
  const ip = (text: string): Buffer =>
    element(TAG.implicit + IP_ADDRESS, Buffer.from(ipaddr.parse(text).toByteArray()));
  if ("hosts" in subject) return subject.hosts.map((host) => (isIP(host) ? ip(host) : dns(host)));
  const { role, nodeId } = subject;
  return [ROLE_UNITS[role], nodeId, ...(role === "manager" ? [CA_SERVER_NAME] : [])].map(dns);
}

/** The usages, the alternative names, and the ids of the subject's and the issuer's key. */
function extensionsOf(
  subject: LeafSubject | ServerSubject,
  key: Buffer,
  issuer: OpenIssuer,
): readonly Buffer[] {
  return [
    ...USAGES,
    extension(
      "2.5.29.37",
      "hosts" in subject ? sequence(TLS_SERVER) : sequence(TLS_SERVER, TLS_CLIENT),
    ),
    extension("2.5.29.17", sequence(...alternativeNames(subject))),
    subjectKeyId(key),
    issuer.keyIdExtension,
  ];
}

/**
 * Certifies the key of a CSR. The certificate is valid from an hour ago until `expiryMs` from now, but
 * no longer than its issuer. Returns the leaf and the issuer's intermediates as PEM. Throws `invalid` when the CSR
 * is unusable.
 */
export async function signLeaf(
  csr: string,
  subject: LeafSubject | ServerSubject,
  issuer: OpenIssuer,
  expiryMs: number,
  { clock, random }: CaModules,
): Promise<string> {
  const publicKey = await verifyCsr(csr);
  const now = clock.now();
  const content = {
    name: nameOf(subject),
    publicKey,
    notBeforeMs: now - BACKDATE_MS,
    notAfterMs: Math.min(now + expiryMs, issuer.notAfterMs),
    extensions: extensionsOf(subject, publicKey, issuer),
  };
  return (await signCertificate(content, issuer, random)) + issuer.intermediates;
}
