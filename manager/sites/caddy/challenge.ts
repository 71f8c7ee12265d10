/** How a proxy answers the certificate authority. */
import { createHash, createPublicKey } from "node:crypto";
import { answer } from "./answers.ts";

export const CHALLENGE_PATH = "/.well-known/acme-challenge/";

/**
 * Answers like the challenge path, and proves to the leader that a name leads to a proxy. It is separate because a
 * server in front may handle ACME challenges itself.
 */
export const PROOF_PATH = "/.well-known/skep-proxy/";

/** What follows the token in the answer to an HTTP challenge: the thumbprint of the account's key (RFC 7638). */
export function thumbprintOf(accountKey: string): string {
  const { crv, kty, x, y } = createPublicKey(accountKey).export({ format: "jwk" });
  return createHash("sha256").update(JSON.stringify({ crv, kty, x, y })).digest("base64url");
}

/** The answer to a challenge depends only on its token, so every proxy has it without being told (RFC 8555, 8.3). */
export function challengeRoute(names: readonly string[], thumbprint: string): object {
  const pattern = `^(?:${CHALLENGE_PATH}|${PROOF_PATH})([A-Za-z0-9_-]+)$`.replaceAll(".", "[.]");
  return {
    match: [{ host: names, path_regexp: { name: "token", pattern } }],
    handle: answer(200, { body: `{http.regexp.token.1}.${thumbprint}` }),
    terminal: true,
  };
}
