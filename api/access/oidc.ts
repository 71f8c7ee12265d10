/** The client of an OpenID Connect provider: the authorization code flow with PKCE. It is loaded on demand. */
import { createHash } from "node:crypto";
import { once } from "node:events";
import type { IncomingMessage } from "node:http";
import https from "node:https";
import type * as Openid from "openid-client";
import { CALLBACK_PATH } from "../../contract/dashboard-login.ts";
import { messageOf } from "../../lib/errors.ts";
import { readWhole } from "../../lib/read-whole.ts";
import { PROVIDER_USER_PREFIX } from "../../model/access.ts";
import type { IdentityProviderSpec } from "../../proto/generated.ts";
import { badRequest, RequestError } from "../request-error.ts";

/** Set by {@link OidcClient.discover}. The package is only an ES module, which the built program cannot require. */
let openid: typeof Openid;

const REQUEST_SECONDS = 10;
const RESPONSE_BYTES_MAX = 1 << 20;

/** Advice for the errors that persist if the user merely logs in again. */
const ADVICE: ReadonlyMap<string, string> = new Map([
  ["invalid_scope", "An admin has to name the allowed scopes: swarm access oidc set --scope"],
  ["no name", "An admin has to choose another claim: swarm access oidc set --name-claim"],
  [
    "invalid_client",
    "An admin has to check the client's ID and secret, and --client-auth: swarm access oidc set",
  ],
]);

/** Somebody whom the provider has authenticated. */
export interface ProviderUser {
  readonly user: string;
  /**
   * For a user who is identified by the `sub` claim: `user` followed by a readable name; otherwise empty. The user may
   * have chosen that name, so it is never shown alone.
   */
  readonly displayName: string;
  readonly groups: readonly string[];
  /** The provider has left the groups out, as Entra ID does with more than 200. */
  readonly hasTooManyGroups: boolean;
}

type Claims = Readonly<Record<string, unknown>>;

/** Node's own `fetch` cannot be given a CA. This one follows no redirects. */
function fetchTrusting(ca: string | undefined): Openid.CustomFetch {
  return async (url, { method, headers, body, signal }) => {
    const request = https.request(url, { method, headers, signal, ca, agent: false });
    // The request can also emit errors after the response has begun, when `once` is not listening.
    request.on("error", () => {});
    request.end(body instanceof URLSearchParams ? body.toString() : body);
    const [response] = (await once(request, "response")) as [IncomingMessage];
    const tooLarge = (): Error =>
      new Error(`the response is larger than ${RESPONSE_BYTES_MAX >> 20} MiB`);
    return new Response(await readWhole(response, RESPONSE_BYTES_MAX, tooLarge), {
      status: response.statusCode,
      headers: response.headers as Record<string, string>,
    });
  };
}

/** The library's messages are general: the evidence is in their causes. */
function reasonOf(error: unknown): string {
  if (
    error instanceof openid.ResponseBodyError ||
    error instanceof openid.AuthorizationResponseError
  )
    return [error.error, error.error_description].filter(Boolean).join(": ");
  if (error instanceof openid.WWWAuthenticateChallengeError)
    return error.cause[0]?.parameters.error ?? `HTTP status ${error.status}`;
  const cause = error instanceof Error ? error.cause : undefined;
  if (cause instanceof Response) return `${messageOf(error)} (HTTP status ${cause.status})`;
  const { attribute, body } = (cause ?? {}) as { attribute?: string; body?: Claims };
  if (attribute === "issuer") return `it calls itself ${String(body?.["issuer"])}`;
  return cause instanceof Error ? reasonOf(cause) : messageOf(error);
}

/** State and nonce follow from the verifier, so managers store nothing, and any of them can finish a login. */
function derived(use: "state" | "nonce", verifier: string): string {
  return createHash("sha256").update(`${use} ${verifier}`).digest("base64url");
}

/**
 * The email address, if the same claims mark it as verified. It must have no colon, so that it cannot be mistaken for a
 * user name of the form `sub:ID`.
 */
function emailIn({ email, email_verified: isVerified }: Claims): string | undefined {
  return isVerified === true && typeof email === "string" && /^[^:]+@[^:]+$/.test(email)
    ? email
    : undefined;
}

/**
 * The first of the claims `keys` that can be a name. It must have no colon, so that it cannot be mistaken for `sub:ID`.
 */
function nameIn(claims: Claims, ...keys: string[]): string | undefined {
  const texts = keys.map((key) => claims[key]).filter((value) => typeof value === "string");
  return texts.find((text) => /^[^:\p{C}]{1,200}$/u.test(text));
}

/** The name to which roles are granted; undefined if that is the subject. Throws if a chosen claim is missing. */
function nameOf(nameClaim: string, token: Claims, info: Claims): string | undefined {
  if (nameClaim === "") return emailIn(info) ?? emailIn(token);
  if (nameClaim === "sub") return undefined;
  const name = nameIn(info, nameClaim) ?? nameIn(token, nameClaim);
  if (name !== undefined) return name;
  throw new Error(`no name: the claim ${nameClaim} is missing or has a colon`);
}

/**
 * RFC 6749 has the ID and the secret form-encoded within Basic, but Google, GitLab and Gitea do not decode them. The library
 * even encodes `-`, `_` and `.`. Unreserved characters mean the same with and without decoding, so they stay as they are.
 */
function basicAuth(secret: string): Openid.ClientAuth {
  return (_server, { client_id: clientId }, _body, headers) => {
    const pair = [clientId, secret].map(encodeURIComponent).join(":");
    headers.set("authorization", `Basic ${Buffer.from(pair).toString("base64")}`);
  };
}

/** A provider whose metadata has been read. */
export class OidcClient {
  readonly #spec: IdentityProviderSpec;
  readonly #config: Openid.Configuration;

  private constructor(spec: IdentityProviderSpec, config: Openid.Configuration) {
    this.#spec = spec;
    this.#config = config;
  }

  /** Throws 503 if the provider does not answer as the issuer. */
  static async discover(spec: IdentityProviderSpec, secret: string): Promise<OidcClient> {
    openid = await import("openid-client");
    // Basic is the default of OpenID Connect Discovery 1.0, section 3.
    const authenticate: Openid.ClientAuth = (server, ...rest) => {
      const offersBasic =
        server.token_endpoint_auth_methods_supported?.includes("client_secret_basic") ?? true;
      const isBasic = spec.clientAuth === "" ? offersBasic : spec.clientAuth === "basic";
      (isBasic ? basicAuth : openid.ClientSecretPost)(secret)(server, ...rest);
    };
    try {
      const config = await openid.discovery(new URL(spec.issuer), spec.clientId, {}, authenticate, {
        [openid.customFetch]: fetchTrusting(spec.caCert || undefined),
        timeout: REQUEST_SECONDS,
      });
      return new OidcClient(spec, config);
    } catch (error) {
      throw new RequestError(
        503,
        `cannot use the identity provider ${spec.issuer}: ${reasonOf(error)}. Check that it runs, and the --issuer and --ca-file of swarm access oidc set`,
      );
    }
  }

  /** Tests the settings, and returns what it could not test. Throws 400 if the client is refused, and 503 without an answer. */
  static async test(spec: IdentityProviderSpec, secret: string): Promise<readonly string[]> {
    // Redeem an invalid code with the real secret and with a wrong one, and compare the errors. One error alone does
    // not tell: Entra ID checks the code first, and Gitea has the same error for a wrong code and a wrong secret.
    const answer = await (await this.discover(spec, secret)).#redeemInvalidCode();
    const toWrong = await (await this.discover(spec, "wrong-on-purpose")).#redeemInvalidCode();
    const checksClient = /^(\w+_client|HTTP status 401)/.test(toWrong);
    if (answer.startsWith("invalid_client") || (checksClient && answer === toWrong))
      throw badRequest(
        `${spec.issuer} refuses the client ${spec.clientId}: ${answer}. Check its ID, its secret and its redirect URI ${spec.origin}${CALLBACK_PATH}, or try --client-auth ${spec.clientAuth === "post" ? "basic" : "post"}`,
      );
    const untested = ["the redirect URI, the scopes and the claims, which only a login shows"];
    if (spec.nameClaim !== "") untested.push(`that users cannot edit their ${spec.nameClaim}`);
    if (!checksClient) untested.push(`the secret, since a wrong one gets the answer ${toWrong}`);
    return untested;
  }

  /** Returns the provider's answer up to the end of its first sentence, since IDs of the request may follow. */
  async #redeemInvalidCode(): Promise<string> {
    const uri = this.#spec.origin + CALLBACK_PATH;
    const grant = { code: "invalid", redirect_uri: uri, code_verifier: derived("state", "") };
    try {
      await openid.genericGrantRequest(this.#config, "authorization_code", grant);
      return "a token";
    } catch (error) {
      const { status, cause } = error as { status?: number; cause?: unknown };
      if (status || cause instanceof Response) return reasonOf(error).replace(/\.(\s.*)?$/s, "");
      throw new RequestError(503, `cannot use the provider's token endpoint: ${reasonOf(error)}`);
    }
  }

  /** The address at which a browser logs in. */
  async loginUrl(verifier: string): Promise<string> {
    const { origin, groupsClaim } = this.#spec;
    // Some providers refuse a scope that they do not know, and others send groups only for their scope.
    const { scopes_supported: known = ["email", "profile"] } = this.#config.serverMetadata();
    const usual = known.filter((scope) =>
      ["email", "profile", "groups", groupsClaim].includes(scope),
    );
    const scopes = this.#spec.scopes.length > 0 ? this.#spec.scopes : usual;
    return openid.buildAuthorizationUrl(this.#config, {
      redirect_uri: origin + CALLBACK_PATH,
      scope: [...new Set(["openid", ...scopes])].join(" "),
      code_challenge: await openid.calculatePKCECodeChallenge(verifier),
      code_challenge_method: "S256",
      state: derived("state", verifier),
      nonce: derived("nonce", verifier),
    }).href;
  }

  /** Exchanges the code in the callback's query `search`. The provider's tokens are not kept. Throws 401. */
  async userOf(verifier: string, search: string): Promise<ProviderUser> {
    const { origin, groupsClaim, nameClaim, issuer } = this.#spec;
    const callback = Object.assign(new URL(origin + CALLBACK_PATH), { search });
    try {
      const tokens = await openid.authorizationCodeGrant(this.#config, callback, {
        pkceCodeVerifier: verifier,
        expectedState: derived("state", verifier),
        expectedNonce: derived("nonce", verifier),
      });
      const claims = tokens.claims();
      if (!claims) throw new Error("it sent no ID token");
      const info = this.#config.serverMetadata().userinfo_endpoint
        ? await openid.fetchUserInfo(this.#config, tokens.access_token, claims.sub)
        : claims;
      const groups = [claims[groupsClaim], info[groupsClaim]].flat();
      const name = nameOf(nameClaim, claims, info);
      const readable = nameIn({ ...claims, ...info }, "preferred_username", "email", "name");
      const user = PROVIDER_USER_PREFIX + (name ?? `sub:${claims.sub}`);
      return {
        user,
        displayName: !name && readable ? `${user} (${readable})` : "",
        hasTooManyGroups:
          groups.every((one) => !one) && groupsClaim in Object(claims["_claim_names"]),
        groups: [...new Set(groups.filter((group) => typeof group === "string"))],
      };
    } catch (error) {
      const reason = reasonOf(error);
      const next = ADVICE.get(reason.split(":")[0] ?? "") ?? "Log in again";
      throw new RequestError(401, `the login at ${issuer} failed: ${reason}. ${next}`);
    }
  }
}
