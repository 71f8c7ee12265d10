import { readFileSync } from "node:fs";
import { tryOr } from "../../lib/errno.ts";
import { invalid } from "../../lib/errors.ts";

export interface Identity {
  readonly uid: number;
  readonly gid: number;
}

export interface AccountFiles {
  readonly passwd: string;
  readonly group: string;
}

export const HOST_ACCOUNTS: AccountFiles = { passwd: "/etc/passwd", group: "/etc/group" };

/** The kernel reads 4294967295 as "do not change the id", and tools wrap larger numbers around to 0. */
const ID_MAX = 4_294_967_294;

/** The group of a number without an account on the node: `nogroup`, which owns no files. */
const NO_GROUP = 65_534;

function idOf(text: string | undefined, subject: string): number {
  if (/^\d+$/.test(text ?? "") && Number(text) <= ID_MAX) return Number(text);
  throw invalid(`the id of ${subject} must be a number from 0 to ${ID_MAX}`);
}

function readLines(path: string): readonly (readonly string[])[] {
  // A root file system may have no accounts.
  const text = tryOr(() => readFileSync(path, "utf8"), undefined, "ENOENT", "ENOTDIR");
  return text?.split("\n").map((line) => line.split(":")) ?? [];
}

/** Finds the line of a colon-separated file whose name or number (third field) is `key`. */
function lookup(path: string, key: string): readonly string[] | undefined {
  return readLines(path).find((fields) => fields[0] === key || fields[2] === key);
}

/** The name of the node's local account with this id; empty if it has none. */
export function accountOf(uid: number): string {
  return readLines(HOST_ACCOUNTS.passwd).find((fields) => Number(fields[2]) === uid)?.[0] ?? "";
}

/** The number of a group given by name or number. Throws `invalid` for an unknown name. */
export function resolveGroup(group: string, accounts: AccountFiles = HOST_ACCOUNTS): number {
  const found = lookup(accounts.group, group);
  if (found || /^\d+$/.test(group)) return idOf(found ? found[2] : group, `group ${group}`);
  throw invalid(`unable to find group ${group}: no matching entry in group file`);
}

/** The numbers of `user[:group]`, each given by name or number. Throws `invalid` for an unknown name. */
export function resolveIdentity(text: string, accounts: AccountFiles = HOST_ACCOUNTS): Identity {
  const [user = "", group] = text.split(":");
  const entry = lookup(accounts.passwd, user);
  if (!entry && !/^\d+$/.test(user))
    throw invalid(`unable to find user ${user}: no matching entry in passwd file`);
  const uid = idOf(entry ? entry[2] : user, `user ${user}`);
  if (group) return { uid, gid: resolveGroup(group, accounts) };
  if (entry) return { uid, gid: idOf(entry[3], `the group of user ${user}`) };
  // A number without an account gets group 0, which images expect, as in a container. Among the node's own files it
  // gets `nogroup` instead, because group 0 can open the manager's socket.
  return { uid, gid: accounts === HOST_ACCOUNTS && uid !== 0 ? NO_GROUP : 0 };
}

/** The numbers of the groups that have `user`, a name or a number, as a member. */
export function groupsOf(user: string, accounts: AccountFiles = HOST_ACCOUNTS): readonly number[] {
  const name = lookup(accounts.passwd, user)?.[0] ?? user;
  return readLines(accounts.group)
    .filter((fields) => (fields[3] ?? "").split(",").includes(name))
    .map((fields) => idOf(fields[2], `group ${fields[0]}`));
}
