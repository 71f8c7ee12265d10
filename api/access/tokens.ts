/** The secrets of the tokens in the store. */
import { createHash } from "node:crypto";
import { assert } from "../../lib/assert.ts";
import { secretOf } from "../../contract/token-text.ts";
import type { Call } from "../../proto/call.ts";
import { make, type Fields } from "../../proto/codec.ts";
import {
  ReadConsistency,
  type AccessToken,
  type ControlApi,
  type CreateAccessTokenRequest,
  type GetTokenHolderResponse,
} from "../../proto/generated.ts";
import type { Random } from "../../lib/random.ts";

/** Lets scanners for leaked secrets recognise a token. */
export const TOKEN_PREFIX = "skep_";
const SECRET_BYTES = 32;

/**
 * The digest under which the store knows a credential. The prefix `kind` keeps a public key, which is no secret, from
 * being presented as a token.
 */
export function digestOf(
  kind: "token" | "key" | "session",
  credential: string | Uint8Array,
): string {
  const secret = typeof credential === "string" ? secretOf(credential) : credential;
  return `${kind}:${createHash("sha256").update(secret).digest("hex")}`;
}

/** Stores a new token, and returns it with its secret, which cannot be read again. */
export async function issueToken(
  control: ControlApi,
  wanted: Fields<CreateAccessTokenRequest>,
  random: Pick<Random, "bytes">,
  call: Call,
): Promise<{ readonly token: AccessToken; readonly secret: string }> {
  const secret = TOKEN_PREFIX + Buffer.from(random.bytes(SECRET_BYTES)).toString("hex");
  const request = make("CreateAccessTokenRequest", {
    ...wanted,
    digest: digestOf("token", secret),
  });
  const { token } = await control.createAccessToken(request, call);
  assert(token, "a response to createAccessToken has a token");
  return { token, secret };
}

/** Finds a valid token and its roles. The leader is asked only for an unknown one, which may just have been created. */
export async function findHolder(
  control: ControlApi,
  digest: string,
  call: Call,
): Promise<GetTokenHolderResponse> {
  const known = await control.getTokenHolder({ digest, consistency: ReadConsistency.LOCAL }, call);
  return known.token
    ? known
    : control.getTokenHolder({ digest, consistency: ReadConsistency.RECENT }, call);
}
