import type { IncomingMessage, ServerResponse } from "node:http";
import type { Clock } from "../../lib/clock.ts";
import type {
  LoginMethods,
  NewSession,
  PendingLogin,
  SessionSecrets,
} from "../../contract/dashboard-login.ts";
import { invalid, isSwarmError, messageOf } from "../../lib/errors.ts";
import type { Logger } from "../../lib/log.ts";
import { FailedLogins, FAILURE_WINDOW_MS } from "./failed-logins.ts";
import { bodyOf, type Asker } from "./pass-on.ts";
import { cookieHeader } from "./session.ts";

/** Limits for a request that anybody may send. */
const LOGIN_BYTES_MAX = 16 * 1024;
const LOGIN_BODY_MS = 10_000;

/**
 * A random token of this length cannot be guessed, so it is checked even if its address is limited. Behind a proxy
 * everybody has the same address, and a stranger could otherwise lock them all out.
 */
const UNGUESSABLE_CHARS = 32;

/** The sessions in the swarm's store. Wrong credentials are `unauthenticated`, and those without a role `denied`. */
export interface Logins {
  readonly log: Logger;
  methods(): Promise<LoginMethods>;
  /** Takes a token or an invitation. */
  withToken(text: string): Promise<NewSession>;
  beginAtProvider(): Promise<PendingLogin>;
  finishAtProvider(verifier: string, search: string): Promise<NewSession>;
  /** The API with the rights of a session. */
  resume(secrets: SessionSecrets): Promise<Asker>;
  /** A one-time text for `swarm login`. */
  inviteCli(secrets: SessionSecrets): Promise<string>;
  touch(secrets: SessionSecrets): Promise<void>;
  end(secrets: SessionSecrets): Promise<void>;
}

export function sendJson(response: ServerResponse, body: object, status = 200): void {
  response.writeHead(status, { "Content-Type": "application/json" }).end(JSON.stringify(body));
}

export class LoginHandler {
  readonly #logins: Logins;
  readonly #clock: Pick<Clock, "after">;
  readonly #failures: FailedLogins;

  constructor(logins: Logins, clock: Pick<Clock, "after" | "monotonic">) {
    this.#logins = logins;
    this.#clock = clock;
    this.#failures = new FailedLogins(clock);
  }

  /** Takes `{token}`, or `{verifier, search}` after a login at the provider. The session always has new secrets. */
  async answer(request: IncomingMessage, response: ServerResponse, origin: string): Promise<void> {
    const cancel = this.#clock.after(LOGIN_BODY_MS, () => request.destroy());
    const body = await bodyOf(request, LOGIN_BYTES_MAX).finally(cancel);
    const { token, verifier, search } = (body ?? {}) as Readonly<Record<string, unknown>>;
    const address = request.socket.remoteAddress ?? "";
    const forgive = this.#failures.attempt(address);
    try {
      let session: NewSession;
      if (typeof token === "string") {
        const text = token.trim();
        if (!forgive && text.length < UNGUESSABLE_CHARS) return sendLimited(response);
        session = await this.#logins.withToken(text);
      } else if (typeof verifier === "string" && typeof search === "string")
        session = await this.#logins.finishAtProvider(verifier, search);
      else throw invalid("a login needs a token, or the provider's answer");
      forgive?.();
      response.setHeader("Set-Cookie", cookieHeader(session, origin));
      sendJson(response, { key: session.key, token: session.token });
    } catch (error) {
      if (forgive)
        this.#logins.log.warn(
          { address, reason: messageOf(error) },
          "a login to the dashboard failed",
        );
      if (forgive || !isSwarmError(error, "unauthenticated")) throw error;
      sendLimited(response);
    }
  }
}

function sendLimited(response: ServerResponse): void {
  const message = `too many failed logins from this address: check your token, and try again in ${FAILURE_WINDOW_MS / 60_000} minutes`;
  sendJson(response.setHeader("Retry-After", FAILURE_WINDOW_MS / 1000), { message }, 429);
}
