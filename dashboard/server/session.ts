import { timingSafeEqual } from "node:crypto";
import { setMaxListeners } from "node:events";
import type { Cancel, Clock } from "../../lib/clock.ts";
import { DASHBOARD_PATH } from "../../lib/docker-api/extensions.ts";
import type { Random } from "../../lib/random.ts";

/** How long the one-time link works, unless it is used. */
export const LINK_LIFETIME_MS = 10 * 60_000;

/** How long the browser that used the link may show the swarm. */
export const SESSION_LIFETIME_MS = 12 * 3_600_000;

/** 256 bits: none of the secrets can be guessed. */
const SECRET_BYTES = 32;

const COOKIE = "skep";

/**
 * One browser's use of the dashboard. Browsers send cookies to every port of a host, so the cookie is bound to a path
 * that nobody else knows: servers on other ports, such as tasks with a published port, never receive it.
 */
export class Session {
  /** Scheme, host and port at which the browser reaches the page. */
  readonly origin: string;
  /** Path of the page, which ends with `/`. */
  readonly path: string;
  /** Path of the one-time link. */
  readonly link: string;
  readonly #clock: Pick<Clock, "after">;
  readonly #cookie: string;
  readonly #life = new AbortController();
  #cancelEnd: Cancel;
  #isOpen = false;

  constructor(origin: string, clock: Pick<Clock, "after">, random: Pick<Random, "bytes">) {
    const secret = (): string => Buffer.from(random.bytes(SECRET_BYTES)).toString("base64url");
    this.origin = origin;
    this.path = `${DASHBOARD_PATH}${secret()}/`;
    this.link = `${DASHBOARD_PATH}open/${secret()}`;
    this.#clock = clock;
    this.#cookie = `${COOKIE}=${secret()}`;
    // Each request and terminal is a listener.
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
    const secure = this.origin.startsWith("https:") ? "; Secure" : "";
    return `${this.#cookie}; Path=${this.path}; Max-Age=${SESSION_LIFETIME_MS / 1000}; HttpOnly; SameSite=Strict${secure}`;
  }

  /** Whether a request with this `Cookie` header belongs to the session. */
  accepts(cookies: string | undefined): boolean {
    if (!this.#isOpen || this.signal.aborted) return false;
    return (cookies ?? "").split(";").some((cookie) => isSame(cookie.trim(), this.#cookie));
  }

  end(): void {
    this.#cancelEnd();
    this.#life.abort();
  }
}

/** Compares without telling by its duration how much is right. */
function isSame(given: string, wanted: string): boolean {
  const [a, b] = [Buffer.from(given), Buffer.from(wanted)];
  return a.length === b.length && timingSafeEqual(a, b);
}
