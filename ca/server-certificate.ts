/** Certificates that users bring for their own names. */
import type { X509Certificate } from "node:crypto";
import { isIP } from "node:net";
import { invalid } from "../lib/errors.ts";
import { parseBundle } from "./root.ts";
import { parseKey } from "./x509.ts";

export function covers(certificate: X509Certificate | undefined, host: string): boolean {
  return Boolean(
    isIP(host) ? certificate?.checkIP(host) : certificate?.checkHost(host, { subject: "never" }),
  );
}

/** Returns the first certificate of `chain`. Throws `invalid` unless it has that key, and is for all `names`. */
export function checkServerCertificate(
  chain: string,
  key: string,
  names: readonly string[],
): X509Certificate {
  const [leaf] = parseBundle(chain);
  const parsed = parseKey(key);
  // Comparing keys of different types would leave an error in OpenSSL's queue.
  if (
    !leaf ||
    leaf.publicKey.asymmetricKeyType !== parsed.asymmetricKeyType ||
    !leaf.checkPrivateKey(parsed)
  )
    throw invalid("the key does not belong to the first certificate");
  const foreign = names.find((name) => !covers(leaf, name));
  if (foreign === undefined) return leaf;
  throw invalid(
    `the certificate is not valid for ${foreign}: its alternative names are ${leaf.subjectAltName ?? "missing"}`,
  );
}
