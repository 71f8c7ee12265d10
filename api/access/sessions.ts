/** The dashboard's sessions, which are tokens in the store. It is loaded with the dashboard. */
import {
  newSecret,
  SESSION_LIFETIME_MS,
  type LoginMethods,
  type NewSession,
  type PendingLogin,
  type SessionSecrets,
} from "../../contract/dashboard-login.ts";
import { UNNAMED_SESSION } from "../../contract/local-user.ts";
import { assert } from "../../lib/assert.ts";
import { deadline } from "../../lib/deadline.ts";
import { tokenText } from "../../contract/token-text.ts";
import type { Call } from "../../proto/call.ts";
import { make, type Fields } from "../../proto/codec.ts";
import {
  ReadConsistency,
  TokenPurpose,
  type AccessToken,
  type AccessTokenSpec,
  type ControlApi,
} from "../../proto/generated.ts";
import { localCaller } from "../api-request.ts";
import type { ApiModules } from "../modules.ts";
import { notManager } from "../not-manager.ts";
import { badRequest, forbidden, RequestError } from "../request-error.ts";
import { LOGIN_MS } from "../routes/login.ts";
import type { Authorizer } from "./authorizer.ts";
import type { OidcClient, ProviderUser } from "./oidc.ts";
import type { NodeLogin, Person } from "./person.ts";
import { digestOf, findHolder, issueToken, TOKEN_PREFIX } from "./tokens.ts";

const CLI_INVITATION_MS = 10 * 60_000;
const CALL_LIMIT_MS = 10_000;
/** How long the provider's metadata is kept. */
const METADATA_MS = 5 * 60_000;
/** Simultaneous exchanges of codes at the provider. Anybody can cause one. */
const EXCHANGES_MAX = 64;
const GROUPS_NAMED = 10;

const RECENT = { consistency: ReadConsistency.RECENT } as const;

/**
 * A cookie is `SECRET.LOGIN`, where LOGIN is an encoded {@link NodeLogin} or empty. The digest covers both parts, so
 * the browser cannot change LOGIN.
 */
function digestOfSession({ key, cookie }: SessionSecrets): string {
  return digestOf("session", Buffer.from(`${key} ${cookie}`));
}

/** Opens, finds and ends sessions. Wrong credentials are 401, and those without a role 403. */
export class Sessions {
  readonly #authorizer: Authorizer;
  readonly #modules: ApiModules;
  #discovered:
    | { readonly id: string; readonly untilMs: number; readonly client: Promise<OidcClient> }
    | undefined;
  #exchanges = 0;

  constructor(authorizer: Authorizer, modules: ApiModules) {
    this.#authorizer = authorizer;
    this.#modules = modules;
  }

  async methods(): Promise<LoginMethods> {
    const { provider } = await this.#ask((control, call) =>
      control.getIdentityProvider(RECENT, call),
    );
    if (!provider?.spec) return { hasTokens: true };
    const { issuer, origin } = provider.spec;
    return { hasTokens: true, provider: { name: new URL(issuer).hostname, origin } };
  }

  /** Opens a session with the rights that the credentials of `person` have at each request. `client` is their name in the audit log. */
  async open({ accessToken, nodeLogin }: Person, client: string): Promise<SessionSecrets> {
    if (nodeLogin)
      return this.#store({ user: client === "local" ? UNNAMED_SESSION : client }, nodeLogin);
    assert(accessToken, "a person is known to the node or to the store");
    return this.#store({ ...accessToken.spec, parentId: accessToken.id });
  }

  /** Logs in with a token, or with an invitation, which is exchanged for one. */
  async withToken(text: string): Promise<NewSession> {
    const token = await this.#redeem(text);
    const person = await this.#authorizer.personWith(token ?? text).catch((error: unknown) => {
      if (!(error instanceof RequestError) || error.status > 403) throw error;
      // A stranger learns neither the reason nor the names of the admins.
      throw new RequestError(
        401,
        "this token or invitation is wrong, used, expired or without a role: ask an admin for a new one",
      );
    });
    return { ...(await this.open(person, person.name)), token };
  }

  async beginAtProvider(): Promise<PendingLogin> {
    const verifier = newSecret(this.#modules.random);
    const { client } = await this.#provider();
    return { url: await client.loginUrl(verifier), verifier };
  }

  /** `search` is the query with which the provider has sent the browser back. */
  async finishAtProvider(verifier: string, search: string): Promise<NewSession> {
    const { id: providerId, client } = await this.#provider();
    if (this.#exchanges >= EXCHANGES_MAX)
      throw new RequestError(
        503,
        `${EXCHANGES_MAX} logins are waiting for the identity provider: try again`,
      );
    this.#exchanges++;
    const found = await client.userOf(verifier, search).finally(() => this.#exchanges--);
    const { user, displayName } = found;
    return this.#store({ user, groups: await this.#boundGroups(found), providerId, displayName });
  }

  async personOf(secrets: SessionSecrets): Promise<Person> {
    if (!(await this.#find(secrets)))
      throw new RequestError(401, "the session has ended: log in again");
    const text = Buffer.from(secrets.cookie.split(".")[1] ?? "", "base64url").toString();
    const nodeLogin = text === "" ? undefined : (JSON.parse(text) as NodeLogin);
    return this.#authorizer.personInSession(digestOfSession(secrets), nodeLogin);
  }

  /** Restarts the idle timeout of a session that has not ended. */
  async touch(secrets: SessionSecrets): Promise<void> {
    const token = await this.#find(secrets);
    if (token) await this.#ask((control, call) => control.touchSession({ id: token.id }, call));
  }

  /**
   * An invitation for `swarm login`. The resulting login ends with the token that opened the session. If no token did,
   * it ends when the session is logged out or expires.
   */
  async inviteCli(secrets: SessionSecrets): Promise<string> {
    const { accessToken: session, nodeLogin, name } = await this.personOf(secrets);
    // Refuse a user whom only this node knows: the invitation would get the roles of whoever has that name in the
    // store.
    if (nodeLogin || !session?.spec)
      throw badRequest(
        `${name} is not managed in the swarm: give swarm the socket, certificate or token of this session`,
      );
    const parentId = session.spec.parentId || session.id;
    const spec = { ...session.spec, purpose: TokenPurpose.INVITATION, parentId };
    return this.#ask(
      async (control, call) => {
        const { addresses, pin, setting } = await control.getAccessPort(RECENT, call);
        if (!setting)
          throw badRequest('the access port is closed: ask an admin to run "swarm access open"');
        const wanted = { spec, lifetimeMs: CLI_INVITATION_MS };
        const { secret } = await issueToken(control, wanted, this.#modules.random, call);
        return tokenText({ secret, pin, addresses });
      },
      name,
      "invitation",
    );
  }

  /** Also works for somebody who has lost their role. */
  async end(secrets: SessionSecrets): Promise<void> {
    const token = await this.#find(secrets);
    if (token)
      await this.#ask(
        (control, call) =>
          control.removeAccessToken(make("RemoveAccessTokenRequest", { ref: token.id }), call),
        token.spec?.user,
        "logout",
      );
  }

  async #find(secrets: SessionSecrets): Promise<AccessToken | null> {
    if (!secrets.cookie.includes(".")) return null;
    return (await this.#ask((control, call) => findHolder(control, digestOfSession(secrets), call)))
      .token;
  }

  async #store(holder: Fields<AccessTokenSpec>, nodeLogin?: NodeLogin): Promise<SessionSecrets> {
    const { random } = this.#modules;
    const login = Buffer.from(nodeLogin ? JSON.stringify(nodeLogin) : "").toString("base64url");
    const secrets = { key: newSecret(random), cookie: `${newSecret(random)}.${login}` };
    const spec = make("AccessTokenSpec", { ...holder, purpose: TokenPurpose.SESSION });
    const request = make("CreateAccessTokenRequest", {
      spec,
      digest: digestOfSession(secrets),
      lifetimeMs: SESSION_LIFETIME_MS,
    });
    const person = spec.displayName || spec.user;
    await this.#ask((control, call) => control.createAccessToken(request, call), person);
    return secrets;
  }

  /**
   * Exchanges an invitation for a token, which `swarm login` accepts too. Undefined unless `text` is a valid invitation
   * of somebody with a role.
   */
  async #redeem(text: string): Promise<string | undefined> {
    if (!text.startsWith(TOKEN_PREFIX)) return undefined;
    const { token, grants } = await this.#ask((control, call) =>
      findHolder(control, digestOf("token", text), call),
    );
    if (token?.spec?.purpose !== TokenPurpose.INVITATION || grants.length === 0) return undefined;
    const spec = { ...token.spec, purpose: TokenPurpose.LOGIN };
    const wanted = { spec, lifetimeMs: LOGIN_MS, replacesId: token.id };
    const { random } = this.#modules;
    return this.#ask(async (control, call) => {
      const { addresses, pin } = await control.getAccessPort(RECENT, call);
      const { secret } = await issueToken(control, wanted, random, call);
      return tokenText({ secret, pin, addresses });
    }, spec.user);
  }

  /** The user's groups that have a role. Throws 403 for somebody without any, so strangers cannot fill the store. */
  async #boundGroups(found: ProviderUser): Promise<readonly string[]> {
    const { user, groups, hasTooManyGroups } = found;
    const { bindings } = await this.#ask((control, call) => control.listRoleBindings(RECENT, call));
    const subjects = new Set(bindings.map(({ spec }) => spec?.subject));
    const bound = groups.filter((group) => subjects.has(`group:${group}`));
    if (bound.length > 0 || subjects.has(`user:${user}`)) return bound;
    const named = hasTooManyGroups
      ? "too many, so the provider has sent none; its admin can limit them to those of this application"
      : groups.slice(0, GROUPS_NAMED).join(", ") || "none";
    throw forbidden(
      `${user} (groups: ${named}) has no role here: ask an admin to run swarm access grant`,
    );
  }

  async #provider(): Promise<{ readonly id: string; readonly client: OidcClient }> {
    const { provider } = await this.#ask((control, call) =>
      control.getIdentityProvider(RECENT, call),
    );
    if (!provider?.spec)
      throw new RequestError(404, "this swarm has no identity provider: log in with a token");
    const { id, spec, clientSecret } = provider;
    const nowMs = this.#modules.clock.monotonic();
    if (this.#discovered?.id !== id || this.#discovered.untilMs <= nowMs) {
      const client = import("./oidc.ts").then((loaded) =>
        loaded.OidcClient.discover(spec, clientSecret),
      );
      client.catch(() => (this.#discovered = undefined));
      this.#discovered = { id, untilMs: nowMs + METADATA_MS, client };
    }
    return { id, client: await this.#discovered.client };
  }

  /** `person` and `action` are for the record of changes. */
  async #ask<T>(
    use: (control: ControlApi, call: Call) => Promise<T>,
    person = "",
    action = "login",
  ): Promise<T> {
    const { clock, node, resumed } = this.#modules;
    using limit = deadline(clock, CALL_LIMIT_MS, new AbortController().signal);
    await resumed?.(limit.signal);
    const control = this.#modules.control();
    if (!control) throw notManager(node.localState());
    const caller = { ...localCaller(this.#modules), person, verb: `POST /dashboard/${action}` };
    return await use(control, { caller, signal: limit.signal });
  }
}
