import { timingSafeEqual } from "node:crypto";
import { setMaxListeners } from "node:events";
import type { Cancel, Clock } from "../../lib/clock.ts";
import { newSecret, SESSION_IDLE_MS, SESSION_LIFETIME_MS } from "../../contract/dashboard-login.ts";
import type { SessionSecrets } from "../../contract/dashboard-login.ts";
import { DASHBOARD_PATH } from "../../contract/api/extensions.ts";
import type { Random } from "../../lib/random.ts";

/** How long the one-time link works, unless it is used. */
export const LINK_LIFETIME_MS = 10 * 60_000;

/** The prefix keeps pages without TLS from setting the cookie. */
const SECURE_COOKIE = "__Secure-skep";
const COOKIE = "skep";

/** The `Set-Cookie` header for a browser at `origin`. An empty cookie removes it. */
export function cookieHeader({ key, cookie }: SessionSecrets, origin: string): string {
  const seconds = cookie === "" ? 0 : SESSION_LIFETIME_MS / 1000;
  const rest = `${cookie}; Path=${DASHBOARD_PATH}${key}/; Max-Age=${seconds}; HttpOnly; SameSite=Strict`;
  return origin.startsWith("https:") ? `${SECURE_COOKIE}=${rest}; Secure` : `${COOKIE}=${rest}`;
}

/** The session's cookie in a `Cookie` header. It has the longest path, so it precedes any that others have set (RFC 6265 §5.4). */
export function cookieIn(header = ""): string {
  const pairs = header.split(";").map((pair) => pair.trim().split("="));
  return pairs.find(([name]) => name === SECURE_COOKIE || name === COOKIE)?.[1] ?? "";
}

/** A one-time link, and the session in memory that it opens where `api/access/sessions.ts` cannot store one in the swarm. */
export class Session {
  /** Scheme, host and port at which the browser reaches the page. */
  readonly origin: string;
  readonly key: string;
  /** Path of the one-time link. */
  readonly link: string;
  readonly #clock: Pick<Clock, "after">;
  readonly #cookie: string;
  readonly #life = new AbortController();
  #cancelEnd: Cancel;
  #cancelIdle: Cancel | undefined;
  #isOpen = false;

  constructor(origin: string, clock: Pick<Clock, "after">, random: Pick<Random, "bytes">) {
    this.origin = origin;
    this.key = newSecret(random);
    this.link = `${DASHBOARD_PATH}open/${newSecret(random)}`;
    this.#clock = clock;
    this.#cookie = newSecret(random);
    // Each request and terminal of the session listens to this signal, so lift Node's limit on listeners.
    setMaxListeners(0, this.signal);
    this.#cancelEnd = clock.after(LINK_LIFETIME_MS, () => this.end());
  }

  /** Aborts when the session is over. */
  get signal(): AbortSignal {
    return this.#life.signal;
  }

  /** Whether `path` is the link, and the link still works. */
  isOpenedBy(path: string): boolean {
    return !this.#isOpen && !this.signal.aborted && isSame(path, this.link);
  }

  /** Uses up the link; returns the `Set-Cookie` header for the browser. */
  open(): string {
    this.#isOpen = true;
    this.#cancelEnd();
    this.#cancelEnd = this.#clock.after(SESSION_LIFETIME_MS, () => this.end());
    this.touch();
    return cookieHeader({ key: this.key, cookie: this.#cookie }, this.origin);
  }

  /** Restarts the idle timeout. */
  touch(): void {
    this.#cancelIdle?.();
    this.#cancelIdle = this.#clock.after(SESSION_IDLE_MS, () => this.end());
  }

  /** Whether a request with this `Cookie` header belongs to the session. */
  accepts(cookies: string | undefined): boolean {
    if (!this.#isOpen || this.signal.aborted) return false;
    return isSame(cookieIn(cookies), this.#cookie);
  }

  end(): void {
    this.#cancelEnd();
    this.#cancelIdle?.();
    this.#life.abort();
  }
}

/** Compares without telling by its duration how much is right. */
function isSame(given: string, wanted: string): boolean {
  const a = Buffer.from(given);
  const b = Buffer.from(wanted);
  return a.length === b.length && timingSafeEqual(a, b);
}
