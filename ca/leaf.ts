import { assert } from "../lib/assert.ts";
import { NS_PER_MS } from "../lib/units.ts";
import { createHash, X509Certificate, type KeyObject } from "node:crypto";
import { isIP } from "node:net";
import ipaddr from "ipaddr.js";
import type { Caller } from "../proto/call.ts";
import { NodeRole } from "../proto/generated.ts";
import { verifyCsr } from "./csr.ts";
import { element, fieldsOf, oid, pem, sequence, TAG, time } from "../lib/der.ts";
import { BACKDATE_MS, normalizePem, type CaModules, type SigningRoot } from "./root.ts";
import { algorithmFor, signed } from "./signature.ts";
import { newSerial, parseCaKey } from "./x509.ts";
import { DEFAULTS } from "../lib/defaults.ts";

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

/** The subject of the certificate of the access port, or of a site. It is no node's identity, and cannot authenticate a client. */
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
    notAfterMs: Date.parse(root.validTo),
    intermediates: intermediates === "" ? "" : normalizePem(intermediates),
  };
}

/** How a CA is named in the certificates that it signs. */
interface IssuerNames {
  /** Its subject, DER. */
  readonly name: Buffer;
  /** SPKI, DER. */
  readonly publicKey: Buffer;
}

/** The subject and key of `ca`, byte for byte as in its certificate. */
export function issuerNamesOf(ca: X509Certificate): IssuerNames {
  const [body] = fieldsOf(ca.raw);
  const fields = fieldsOf(body?.whole ?? ca.raw).filter(({ tag }) => tag === TAG.sequence);
  const [_algorithm, _issuer, _validity, subject, key] = fields;
  assert(subject && key, "a certificate that OpenSSL has read has a subject and a key");
  return { name: subject.whole, publicKey: key.whole };
}

const VERSION_3 = element(TAG.explicit, element(TAG.integer, Uint8Array.of(2)));
const CRITICAL = element(TAG.boolean, Uint8Array.of(0xff));
/** The tag numbers of `dNSName` and `iPAddress` among the alternative names, and of `extensions` in a certificate. */
const DNS_NAME = 2;
const IP_ADDRESS = 7;
const EXTENSIONS = 3;

function extension(id: string, value: Buffer, isCritical = false): Buffer {
  return sequence(oid(id), ...(isCritical ? [CRITICAL] : []), element(TAG.octets, value));
}

/** Not a CA; digital signature and key encipherment (RFC 5280 §4.2.1). */
const USAGES: readonly Buffer[] = [
  extension("2.5.29.19", sequence(), true),
  extension("2.5.29.15", element(TAG.bits, Uint8Array.of(5, 0b1010_0000)), true),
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

/** The SHA-1 of a key's bits, by which certificates refer to it (RFC 5280 §4.2.1.2). */
function keyId(publicKey: Buffer): Buffer {
  const [_algorithm, key] = fieldsOf(publicKey);
  assert(key, "a key that OpenSSL has read has its bits");
  return createHash("sha1").update(key.content.subarray(1)).digest();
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
): Buffer {
  return sequence(
    ...USAGES,
    extension(
      "2.5.29.37",
      "hosts" in subject ? sequence(TLS_SERVER) : sequence(TLS_SERVER, TLS_CLIENT),
    ),
    extension("2.5.29.17", sequence(...alternativeNames(subject))),
    extension("2.5.29.14", element(TAG.octets, keyId(key))),
    extension("2.5.29.35", sequence(element(TAG.implicit, keyId(issuer.publicKey)))),
  );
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
  const body = sequence(
    VERSION_3,
    element(TAG.integer, Buffer.from(newSerial(random), "hex")),
    algorithmFor(issuer.key),
    issuer.name,
    sequence(time(now - BACKDATE_MS), time(Math.min(now + expiryMs, issuer.notAfterMs))),
    nameOf(subject),
    publicKey,
    element(TAG.explicit + EXTENSIONS, extensionsOf(subject, publicKey, issuer)),
  );
  return pem("CERTIFICATE", await signed(body, issuer.key)) + issuer.intermediates;
}
