/**
 * The certificate that a proxy presents for a name that has none yet. A CDN may redirect the ACME challenge to HTTPS,
 * which needs a handshake before there can be a real certificate. It is valid for no site, and is not stored: each
 * leader makes its own.
 */
import { createCsr } from "../../ca/csr.ts";
import { openIssuer, signLeaf } from "../../ca/leaf.ts";
import type { CaModules } from "../../ca/root.ts";
import type { Proxy } from "../../proto/generated.ts";

/** The certificate's file name in each proxy. No site can have such a name. */
export const TEMPORARY_FILE = "temporary@";

/** The certificate's lifetime, which is longer than any leader's term. */
const LIFETIME_MS = 10 * 365 * 24 * 3_600_000;

/** Creates the certificate, and returns its chain followed by its key, as PEM. */
export async function temporaryCertificate(
  { caCertificate, caKey }: Proxy,
  modules: CaModules,
): Promise<string> {
  const { key, csr } = await createCsr();
  const issuer = openIssuer({ certificate: caCertificate, key: caKey, intermediates: "" });
  const subject = { hosts: ["no-certificate.invalid"], commonName: "Skep temporary certificate" };
  return (await signLeaf(csr, subject, issuer, LIFETIME_MS, modules)) + key;
}
