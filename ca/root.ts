import { createHash, generateKeyPair, X509Certificate } from "node:crypto";
import { promisify } from "node:util";
import type { BaseModules } from "../lib/base-modules.ts";
import { element, issuerNamesOf, oid, sequence, TAG } from "../lib/der.ts";
import { invalid, messageOf } from "../lib/errors.ts";
import {
  extension,
  isKeyAccepted,
  issuerKeyId,
  parseCaKey,
  parseKey,
  signCertificate,
  subjectKeyId,
} from "./x509.ts";

const ROOT_NAME = "swarm-ca";
/** Lifetime of a root: 20 years, as in swarm mode. */
const ROOT_VALIDITY_MS = 630_720_000_000;
/** The validity of certificates starts this long before they are made, for nodes whose clocks are behind. */
export const BACKDATE_MS = 3_600_000;
/**
 * Nothing that a root has signed is valid outside the root's validity, and nodes cannot replace a root by themselves. So no
 * wrong clock may shorten it: it begins at the epoch, and its lifetime counts from this date at the earliest.
 */
const ROOT_MADE_MS_MIN = Date.UTC(2026, 0);
/** Larger bundles are refused without parsing them. */
const BUNDLE_BYTES_MAX = 256 * 1024;

const PEM_BLOCK = /-----BEGIN CERTIFICATE-----[^-]+-----END CERTIFICATE-----/g;

export interface SigningRoot {
  /** PEM, normalized. */
  readonly certificate: string;
  /** PKCS#8 in PEM. Secret. */
  readonly key: string;
}

export type CaModules = Pick<BaseModules, "clock" | "random">;

/** Parses all certificates of a PEM bundle, in order. Throws `invalid` when there is none or one is malformed. */
export function parseBundle(pem: string): readonly X509Certificate[] {
  const blocks = pem.length > BUNDLE_BYTES_MAX ? null : pem.match(PEM_BLOCK);
  if (blocks === null) throw invalid("there is no PEM certificate in the input");
  try {
    return blocks.map((block) => new X509Certificate(block));
  } catch (error) {
    throw invalid(`a certificate is unreadable: ${messageOf(error)}`);
  }
}

/** The bundle with uniform line breaks and nothing between its certificates. */
export function normalizePem(pem: string): string {
  return parseBundle(pem)
    .map((certificate) => certificate.toString())
    .join("");
}

/** SHA-256 of the normalized PEM. Join tokens contain this digest. */
export function rootDigest(pem: string): Buffer {
  return createHash("sha256").update(normalizePem(pem)).digest();
}

/** Parses a bundle of roots. Each must be a self-signed CA certificate with an accepted key. */
export function parseRoots(pem: string): readonly X509Certificate[] {
  const roots = parseBundle(pem);
  for (const root of roots) {
    const selfSigned = root.checkIssued(root) && root.verify(root.publicKey);
    if (!selfSigned || !root.ca) {
      throw invalid(`"${root.subject}" is not a self-signed CA certificate`);
    }
    if (!isKeyAccepted(root.publicKey)) {
      throw invalid(`the key of CA "${root.subject}" is too weak`);
    }
  }
  return roots;
}

/** Checks that a certificate and a key form a usable signing root. Throws `invalid`. */
export function parseSigningRoot({ certificate, key }: SigningRoot): SigningRoot {
  const [root, ...more] = parseRoots(certificate);
  if (root === undefined || more.length > 0) {
    throw invalid("a signing CA must be exactly one certificate");
  }
  if (!root.checkPrivateKey(parseKey(key))) {
    throw invalid("the CA key does not belong to the CA certificate");
  }
  return { certificate: root.toString(), key };
}

/** A CA; signs certificates and revocation lists (RFC 5280 §4.2.1). */
const CA_USAGES: readonly Buffer[] = [
  extension("2.5.29.19", sequence(element(TAG.boolean, Uint8Array.of(0xff))), true),
  extension("2.5.29.15", element(TAG.bits, Uint8Array.of(1, 0b0000_0110)), true),
];

/** Makes a new self-signed root with an ECDSA P-256 key, valid for 20 years. */
export async function createRoot(
  { clock, random }: CaModules,
  commonName = ROOT_NAME,
): Promise<SigningRoot> {
  const keys = await promisify(generateKeyPair)("ec", { namedCurve: "prime256v1" });
  const publicKey = keys.publicKey.export({ type: "spki", format: "der" });
  const attribute = sequence(oid("2.5.4.3"), element(TAG.printable, Buffer.from(commonName)));
  const name = sequence(element(TAG.set, attribute));
  const content = {
    name,
    publicKey,
    notBeforeMs: 0,
    notAfterMs: Math.max(clock.now(), ROOT_MADE_MS_MIN) + ROOT_VALIDITY_MS,
    extensions: [...CA_USAGES, subjectKeyId(publicKey)],
  };
  return {
    certificate: await signCertificate(content, { name, key: keys.privateKey }, random),
    key: keys.privateKey.export({ type: "pkcs8", format: "pem" }).toString(),
  };
}

/**
 * Makes an intermediate with the name and key of `next`, signed by `current`. Through it, nodes that trust only the
 * current root can verify certificates signed with the next root's key. Used during a root rotation. It is valid from
 * the current root's start until either root expires.
 */
export async function crossSign(
  current: SigningRoot,
  next: string,
  { random }: Pick<CaModules, "random">,
): Promise<string> {
  const currentRoot = new X509Certificate(current.certificate);
  const nextRoot = new X509Certificate(next);
  const issuer = issuerNamesOf(currentRoot);
  const content = {
    ...issuerNamesOf(nextRoot),
    notBeforeMs: Date.parse(currentRoot.validFrom),
    notAfterMs: Math.min(Date.parse(nextRoot.validTo), Date.parse(currentRoot.validTo)),
    extensions: [...CA_USAGES, subjectKeyId(nextRoot), issuerKeyId(currentRoot)],
  };
  return signCertificate(content, { ...issuer, key: parseCaKey(current.key) }, random);
}
