/** What the dashboard's page, its server and the API exchange about logins. */
import { DASHBOARD_PATH } from "./api/extensions.ts";
import type { Random } from "../lib/random.ts";

/** How long a browser stays logged in. */
export const SESSION_LIFETIME_MS = 12 * 3_600_000;

/** How long a session lasts without input from its user. Polling and streams are no input. */
export const SESSION_IDLE_MS = 30 * 60_000;

/** The page reports input at most this often. */
export const ACTIVITY_INTERVAL_MS = 60_000;

/** Where the identity provider sends the browser back to. */
export const CALLBACK_PATH = `${DASHBOARD_PATH}callback`;

/** 256 bits: none of the secrets can be guessed. */
const SECRET_BYTES = 32;

/** A secret that can be part of a URL or a cookie. */
export function newSecret(random: Pick<Random, "bytes">): string {
  const base64 = btoa(String.fromCharCode(...random.bytes(SECRET_BYTES)));
  return base64.replaceAll("+", "-").replaceAll("/", "_").replace("=", "");
}

/** Splits a path below the dashboard into the key of a session, which may be empty, and the rest. */
export function splitSessionPath(path: string): { readonly key: string; readonly rest: string } {
  const below = path.slice(DASHBOARD_PATH.length);
  const [prefix = "", key = ""] = /^([\w-]{43})\//.exec(below) ?? [];
  return { key, rest: below.slice(prefix.length) };
}

/**
 * A session's two secrets; a request needs both. Browsers send cookies to every port of a host, so the cookie is bound
 * to a path with the key, which the page keeps in the storage of its origin. Servers on other ports, such as tasks with
 * a published port, get neither.
 */
export interface SessionSecrets {
  readonly key: string;
  readonly cookie: string;
}

export interface NewSession extends SessionSecrets {
  /** After an invitation: the token for the next logins. */
  readonly token?: string;
}

/** How one can log in, other than by a link. */
export interface LoginMethods {
  readonly hasTokens: boolean;
  readonly provider?: { readonly name: string; readonly origin: string };
}

/** A login that continues at the provider's `url`. The browser's tab keeps the PKCE verifier until it returns. */
export interface PendingLogin {
  readonly url: string;
  readonly verifier: string;
}
