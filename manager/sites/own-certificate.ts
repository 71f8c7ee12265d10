/** A certificate that a user has put into one of a service's secrets. */
import { normalizePem } from "../../ca/root.ts";
import { checkServerCertificate } from "../../ca/server-certificate.ts";
import { isKeyAccepted } from "../../ca/x509.ts";
import { messageOf, invalid } from "../../lib/errors.ts";
import { sitesOf } from "../../model/sites.ts";
import { allOf } from "../../model/workload.ts";
import type { ServiceSpec } from "../../proto/generated.ts";
import type { StoreView } from "../store/tables.ts";

export interface Keyed {
  /** The chain and then its key. */
  readonly pem: string;
  readonly expiresAtMs: number;
}

/** Every proxy gets a copy for each name. */
const BYTES_MAX = 32 << 10;

const KEY_BLOCK = /-----BEGIN (?:RSA |EC )?PRIVATE KEY-----[^-]+-----END [A-Z ]+-----/;

/** Secrets never change, so a spec's certificate is parsed once. */
const parsed = new WeakMap<ServiceSpec, Keyed>();

function parse(view: StoreView, spec: ServiceSpec, name: string): Keyed {
  const reference = allOf(spec.task, "secrets").find(
    ({ secretName, file }) => secretName === name || file?.name === name,
  );
  const data = view.secret.get(reference?.secretId ?? "")?.spec?.data;
  if (!data)
    throw new Error("the service has no such secret: add it with --secret, or under secrets");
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

/** Undefined if the service names none. Throws `invalid` unless it is valid for all of the service's sites. */
export function ownCertificate(view: StoreView, spec: ServiceSpec | null): Keyed | undefined {
  const name = spec?.https?.certificate;
  if (!spec || !name) return undefined;
  try {
    const keyed = parsed.get(spec) ?? parse(view, spec, name);
    parsed.set(spec, keyed);
    return keyed;
  } catch (error) {
    throw invalid(`skep.https.certificate ${name}: ${messageOf(error)}`);
  }
}
