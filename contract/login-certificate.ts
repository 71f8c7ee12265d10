/**
 * Client certificates for the docker CLI, whose contexts cannot hold a token. They are self-signed, so no port accepts
 * them for their issuer. The managers' port for token logins looks up their public key among the tokens.
 */
import {
  createPublicKey,
  generateKeyPairSync,
  sign,
  type KeyObject,
  type X509Certificate,
} from "node:crypto";
import { bits, element, oid, pem, sequence, TAG, time } from "../lib/der.ts";

const NAME = sequence(
  element(TAG.set, sequence(oid("2.5.4.3"), element(TAG.utf8, Buffer.from("skep-login")))),
);
const ECDSA_WITH_SHA256 = sequence(oid("1.2.840.10045.4.3.2"));
/** No expiry (RFC 5280 §4.1.2.5): that of the token counts. */
const VALIDITY = sequence(time(0), time(Date.UTC(9999, 11, 31, 23, 59, 59)));
/** The tag numbers of a URI among the alternative names, and of `extensions` in a certificate. */
const URI = 6;
const EXTENSIONS = 3;

export function newLoginKey(): KeyObject {
  return generateKeyPairSync("ec", { namedCurve: "prime256v1" }).privateKey;
}

/** A certificate in PEM. Like the header `Skep-Team`, `team` only chooses among the roles that its holder has. */
export function loginCertificate(key: KeyObject, team: string): string {
  const names = sequence(element(TAG.implicit + URI, Buffer.from(`skep:team/${team}`)));
  const body = sequence(
    element(TAG.explicit, element(TAG.integer, Uint8Array.of(2))),
    element(TAG.integer, Uint8Array.of(1)),
    ECDSA_WITH_SHA256,
    NAME,
    VALIDITY,
    NAME,
    createPublicKey(key).export({ type: "spki", format: "der" }),
    element(
      TAG.explicit + EXTENSIONS,
      sequence(sequence(oid("2.5.29.17"), element(TAG.octets, names))),
    ),
  );
  return pem("CERTIFICATE", sequence(body, ECDSA_WITH_SHA256, bits(sign("sha256", body, key))));
}

/** The team that was given to {@link loginCertificate}; undefined for other certificates. */
export function teamIn({ subjectAltName = "" }: X509Certificate): string | undefined {
  return /^URI:skep:team\/([\w-]*)$/.exec(subjectAltName)?.[1];
}
