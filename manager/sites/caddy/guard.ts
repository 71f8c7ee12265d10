/** The routes that enforce a site's password and IP allowlist. They precede every handler that answers for the site. */
import { accountsIn, type Account } from "../passwords.ts";
import type { Guard } from "../site-lookup.ts";
import { LOCKED_PAGE } from "./pages.ts";
import { rangeRoutes } from "./ranges.ts";

/**
 * A pattern for the start of the Base64 of `name:PASSWORD`. The last digit may include bits of the password, so it is
 * a character class.
 */
function encodedStart(name: string): string {
  const start = Buffer.from(`${name}:`);
  const whole = Math.floor((start.length * 8) / 6);
  const fixed = start.toString("base64").slice(0, whole).replaceAll("+", "[+]");
  const digitBefore = (high: number): string =>
    Buffer.concat([start, Buffer.of(high << 4)])
      .toString("base64")
      .charAt(whole);
  const digits = new Set(Array.from({ length: 16 }, (_, high) => digitBefore(high)));
  return start.length % 3 === 0 ? fixed : `${fixed}[${[...digits].join("")}]`;
}

function loginOf(accounts: readonly Account[]): readonly object[] {
  const known = accounts.map(({ name }) => encodedStart(name)).join("|");
  const onlyKnown = { search_regexp: `^(?:((?i:basic) (?:${known}).*)|.*)$`, replace: "$1" };
  const basic = {
    hash: { algorithm: "bcrypt" },
    accounts: accounts.map(({ name, hash }) => ({ username: name, password: hash })),
    hash_cache: {},
  };
  return [
    // Unknown users are filtered out first: for each, Caddy would compute a dummy hash that takes a second of the CPU
    // that all sites share.
    { handler: "headers", request: { replace: { Authorization: [onlyKnown] } } },
    { handler: "authentication", providers: { http_basic: basic } },
    // The service could log the password, or take it for one of its own.
    { handler: "headers", request: { delete: ["Authorization"] } },
  ];
}

/** Caches the login handlers, which all sites of a service need each time the configuration is rebuilt. */
const logins = new WeakMap<readonly Account[], readonly object[]>();

function knownLoginOf(accounts: readonly Account[]): readonly object[] {
  const login = logins.get(accounts) ?? loginOf(accounts);
  logins.set(accounts, login);
  return login;
}

/** Marks responses as private, because a CDN would serve cached ones to anybody. The service's own directives are kept. */
const NOT_SHARED = {
  handle: [{ handler: "headers", response: { add: { "Cache-Control": ["private"] } } }],
} as const;

/** Whether nobody gets in, because the passwords cannot be read. */
export function isLocked({ password }: Guard): boolean {
  return password !== undefined && (!password.secret || accountsIn(password.secret).length === 0);
}

export function guardRoutes({ allow, password }: Guard): readonly object[] {
  const first = [NOT_SHARED, ...(allow ? rangeRoutes(allow) : [])];
  if (!password) return first;
  const accounts = password.secret ? accountsIn(password.secret) : [];
  return [...first, { handle: accounts.length > 0 ? knownLoginOf(accounts) : LOCKED_PAGE }];
}
