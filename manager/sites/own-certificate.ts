/** A certificate that a user has put into a secret. */
import { normalizePem } from "../../ca/root.ts";
import { checkServerCertificate } from "../../ca/server-certificate.ts";
import { isKeyAccepted } from "../../ca/x509.ts";
import { messageOf, invalid } from "../../lib/errors.ts";
import { mountedCertificate, sitesOf } from "../../model/sites.ts";
import type { Https, ServiceSpec } from "../../proto/generated.ts";
import type { StoreView } from "../store/tables.ts";

export interface Keyed {
  /** The chain and then its key. */
  readonly pem: string;
  readonly expiresAtMs: number;
}

/** The size limit of the secret. Every proxy gets a copy of it for each name. */
const BYTES_MAX = 32 << 10;

const KEY_BLOCK = /-----BEGIN (?:RSA |EC )?PRIVATE KEY-----[^-]+-----END [A-Z ]+-----/;

/**
 * Caches the parsed certificate for each service's site options. Secrets are immutable, so an entry is valid while the
 * secret's ID is the same.
 */
const parsed = new WeakMap<Https, { readonly id: string; readonly keyed: Keyed }>();

function parse(view: StoreView, spec: ServiceSpec, id: string): Keyed {
  const data = view.secret.get(id)?.spec?.data;
  if (!data) throw new Error("there is no such secret: create it with swarm secret create");
  if (data.length > BYTES_MAX)
    throw new Error(
      `it is larger than ${BYTES_MAX >> 10} KiB: leave out all but the chain and the key`,
    );
  const text = Buffer.from(data).toString();
  const [key] = KEY_BLOCK.exec(text) ?? [];
  if (!key) throw new Error("it must contain the chain and its unencrypted key, both as PEM");
  const leaf = checkServerCertificate(
    text,
    key,
    sitesOf(spec).map((site) => site.name),
  );
  if (!isKeyAccepted(leaf.publicKey))
    throw new Error("its key must be ECDSA on P-256 or stronger, or RSA with 2048 bits or more");
  return { pem: `${normalizePem(text)}${key}\n`, expiresAtMs: Date.parse(leaf.validTo) };
}

/** The ID of the secret with the service's own certificate; empty if the service names none. */
export function certificateSecretId(spec: ServiceSpec): string {
  if (!spec.https?.certificate) return "";
  return mountedCertificate(spec)?.secretId ?? spec.https.certificateId;
}

/**
 * The user's certificate for the service; undefined if it names none. Throws `invalid` unless the certificate covers
 * all of the service's sites.
 */
export function ownCertificate(view: StoreView, spec: ServiceSpec | null): Keyed | undefined {
  const { https } = spec ?? {};
  if (!spec || !https?.certificate) return undefined;
  const id = certificateSecretId(spec);
  try {
    const known = parsed.get(https);
    const keyed = known?.id === id ? known.keyed : parse(view, spec, id);
    parsed.set(https, { id, keyed });
    return keyed;
  } catch (error) {
    throw invalid(`skep.https.certificate ${https.certificate}: ${messageOf(error)}`);
  }
}
