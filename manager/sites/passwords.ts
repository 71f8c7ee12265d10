/** The users of a site, from a secret. No error here quotes the secret: any part of a line may be a password. */
import { createHmac } from "node:crypto";
import { encodeBase64, hashSync } from "bcryptjs";
import type { Clock } from "../../lib/clock.ts";
import { invalid, isSwarmError } from "../../lib/errors.ts";
import { linesOf, textOf } from "../../lib/text-file.ts";
import type { Secret } from "../../proto/generated.ts";

const USERS_MAX = 100;
const BYTES_MAX = 64 << 10;

/** bcrypt ignores all further bytes. */
const PASSWORD_BYTES_MAX = 72;

/**
 * The highest accepted bcrypt cost. At this cost, each wrong guess takes a quarter of a second on the proxy that all
 * teams share.
 */
const COST_MAX = 12;
const COST_MIN = 4;

/**
 * The bcrypt cost for plain-text passwords: htpasswd's default, about 3 ms. That is enough, since these hashes exist
 * only in memory, beside the sites' private keys.
 */
const OWN_COST = "05";
const SALT_BYTES = 16;

/** Valid user names. Braces and backslashes are excluded, because Caddy would expand them as placeholders or escapes. */
const NAME = /^[^\p{Cc}{}\\]{1,100}$/u;
const BCRYPT = /^\$2[aby]\$(\d\d)\$[./A-Za-z\d]{53}$/;

/**
 * Matches hashes other than bcrypt, damaged ones, and those with the doubled `$` of Compose files. Treating one as a
 * plain password would lock its user out.
 */
const OTHER_HASH = /^(?:\$\$?(?:\d[a-z]?|apr1|g?y|argon2\w*|sha1|scrypt)\$|\{S?SHA\d*\})/;

export interface User {
  readonly name: string;
  /** As it is in the secret, perhaps already a hash. */
  readonly password: string;
}

export interface Account {
  readonly name: string;
  readonly hash: string;
}

/** What is wrong with a line; empty if nothing is. */
function faultOf({ name, password }: User): string {
  if (name === "" || password === "") return "is not USER:PASSWORD";
  if (!NAME.test(name)) return "has a user name with {, } or \\, or with more than 100 characters";
  const cost = Number(BCRYPT.exec(password)?.[1]);
  if (cost >= COST_MIN && cost <= COST_MAX) return "";
  if (!Number.isNaN(cost) || OTHER_HASH.test(password))
    return `has a hash that is not bcrypt with a cost of ${COST_MIN} to ${COST_MAX}: make the line with htpasswd -nB USER, or write the password itself`;
  const isTooLong = Buffer.byteLength(password) > PASSWORD_BYTES_MAX;
  return isTooLong ? `has a password of more than ${PASSWORD_BYTES_MAX} bytes` : "";
}

/** Throws `invalid` unless the secret has users, and nothing else but comments. */
export function usersIn({ spec }: Secret): readonly User[] {
  if (!spec || spec.driver?.name || spec.templating?.name)
    throw invalid("the proxy cannot read a secret with a driver or a template");
  if (spec.data.length > BYTES_MAX) throw invalid(`it is larger than ${BYTES_MAX >> 10} KiB`);
  const users = new Map<string, User>();
  for (const [at, text] of linesOf(textOf(spec.data, "its")).entries()) {
    const line = text.trim();
    if (line === "" || line.startsWith("#")) continue;
    const [, name = "", password = ""] = /^([^:]*):(.*)$/.exec(line) ?? [];
    const fault = users.has(name) ? "repeats a user" : faultOf({ name, password });
    if (fault !== "") throw invalid(`its line ${at + 1} ${fault}`);
    users.set(name, { name, password });
  }
  if (users.size === 0 || users.size > USERS_MAX)
    throw invalid(`it must have 1 to ${USERS_MAX} lines USER:PASSWORD`);
  return [...users.values()];
}

/**
 * Hashes a plain password. The salt is derived from the secret's ID, because a new leader with a different hash would
 * make every proxy reload.
 */
function accountOf({ id }: Secret, { name, password }: User): Account {
  if (BCRYPT.test(password)) return { name, hash: password };
  const salt = encodeBase64(createHmac("sha256", id).update(name).digest(), SALT_BYTES);
  return { name, hash: hashSync(password, `$2b$${OWN_COST}$${salt}`) };
}

function usersOrNone(secret: Secret): readonly User[] {
  try {
    return usersIn(secret);
  } catch (error) {
    if (!isSwarmError(error, "invalid")) throw error;
    return [];
  }
}

const counted = new WeakMap<Secret, number>();

/** The number of users in the secret; 0 if it cannot be read. */
export function userCountOf(secret: Secret): number {
  const count = counted.get(secret) ?? usersOrNone(secret).length;
  counted.set(secret, count);
  return count;
}

const hashed = new WeakMap<Secret, readonly Account[]>();

/** The users with their password hashes; empty if the secret cannot be read. */
export function accountsIn(secret: Secret): readonly Account[] {
  const accounts = hashed.get(secret) ?? usersOrNone(secret).map((user) => accountOf(secret, user));
  hashed.set(secret, accounts);
  return accounts;
}

/** Fills the cache of {@link accountsIn}, and yields to the event loop after each hash. */
export async function hashAhead(
  secrets: readonly Secret[],
  clock: Pick<Clock, "turn">,
  signal: AbortSignal,
): Promise<void> {
  for (const secret of secrets) {
    if (hashed.has(secret)) continue;
    const accounts: Account[] = [];
    for (const user of usersOrNone(secret)) {
      accounts.push(accountOf(secret, user));
      await clock.turn();
      signal.throwIfAborted();
    }
    hashed.set(secret, accounts);
  }
}
