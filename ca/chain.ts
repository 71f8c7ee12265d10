import type { X509Certificate } from "node:crypto";
import { invalid } from "../lib/errors.ts";
import { parseBundle } from "./root.ts";

/** Maximum length of a chain; longer than root rotation ever makes it. */
const CHAIN_MAX = 4;

/**
 * Checks that a chain (PEM, leaf first) leads to one of `roots`, each certificate signed by the next. Does not
 * check their validity periods. Throws `invalid`.
 */
export function verifyChain(chain: string, roots: readonly X509Certificate[]): void {
  const certificates = parseBundle(chain).slice(0, CHAIN_MAX);
  for (const [i, certificate] of certificates.entries()) {
    if (roots.some((root) => isIssuedBy(certificate, root))) return;
    const next = certificates[i + 1];
    if (next === undefined || !next.ca || !isIssuedBy(certificate, next)) break;
  }
  throw invalid("the certificate does not lead to a root of the cluster");
}

/** When the earliest of the `roots` that a chain leads to becomes valid, milliseconds since the epoch; 0 if it leads to none. */
export function rootStartMs(chain: string, roots: string): number {
  const certificates = parseBundle(chain);
  const starts = parseBundle(roots)
    .filter((root) => certificates.some((one) => isIssuedBy(one, root)))
    .map(({ validFrom }) => Date.parse(validFrom));
  return starts.length > 0 ? Math.min(...starts) : 0;
}

export function isIssuedBy(certificate: X509Certificate, issuer: X509Certificate): boolean {
  return certificate.checkIssued(issuer) && certificate.verify(issuer.publicKey);
}
