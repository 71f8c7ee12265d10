import { createHash, timingSafeEqual } from "node:crypto";
import { invalid, type SwarmError } from "../../lib/errors.ts";
import type { Role } from "../../contract/routes/route.ts";
import { linesOf } from "../../lib/text-file.ts";
import { ROLES, type Person } from "./person.ts";

const PEOPLE_MAX = 10_000;
const FIELDS = ["cn", "ou", "token", "name", "label"];
const FIELD = /^([a-z]+)=(?:"([^"]*)"|([^\s"]+))(?:\s+|$)/;

export interface Credentials {
  /** Subject of a certificate signed by the listener's CA. */
  readonly certificate?: { readonly cn: string; readonly ous: readonly string[] };
  readonly token?: string;
  /** In place of a token that was presented earlier: its SHA-256 in hexadecimal. */
  readonly tokenDigest?: string;
}

/** One line of the file: a client and its role. */
interface Entry {
  readonly role: Role;
  readonly label: string;
  readonly cn: string | undefined;
  readonly ou: string | undefined;
  /** SHA-256 of a token. */
  readonly token: Buffer | undefined;
  readonly name: string;
}

/** The roles of clients that connect over TCP. */
export interface AccessList {
  /** The person with these credentials, by the first matching line; undefined when none matches. */
  readonly find: (credentials: Credentials) => Person | undefined;
  /** Names of the admins, who can change access rights. */
  readonly admins: readonly string[];
}

function entryOf(line: string, refuse: (why: string) => SwarmError): Entry {
  const [, role = "", rest = ""] = /^(\S+)\s*(.*)$/s.exec(line) ?? [];
  if (!ROLES.includes(role as Role)) throw refuse(`"${role}" is none of ${ROLES.join(", ")}`);
  const fields = new Map<string, string>();
  for (let left = rest; left !== "";) {
    const [whole, key = "", quoted, plain] = FIELD.exec(left) ?? [];
    if (whole === undefined) throw refuse(`expected name=value at "${left}"`);
    if (!FIELDS.includes(key)) throw refuse(`"${key}" is none of ${FIELDS.join(", ")}`);
    if (fields.has(key)) throw refuse(`"${key}" is given twice`);
    fields.set(key, quoted ?? plain ?? "");
    left = left.slice(whole.length);
  }
  for (const [key, value] of fields) if (value === "") throw refuse(`"${key}" is empty`);
  const [cn, ou, token] = ["cn", "ou", "token"].map((key) => fields.get(key));
  if ([cn, ou, token].filter((who) => who !== undefined).length !== 1)
    throw refuse("give one of cn, ou and token");
  if (token !== undefined && !/^[0-9a-f]{64}$/i.test(token))
    throw refuse("give the token's SHA-256 as 64 hexadecimal digits, never the token itself");
  const name = fields.get("name");
  if ((token === undefined) !== (name === undefined))
    throw refuse("a token needs a name; only tokens have one");
  if (role === "admin" && fields.has("label"))
    throw refuse(
      "an admin may do everything and cannot be restricted to a label: use the role operator",
    );
  return {
    role: role as Role,
    label: fields.get("label") ?? "",
    cn,
    ou,
    token: token === undefined ? undefined : Buffer.from(token, "hex"),
    name: name ?? cn ?? ou ?? "",
  };
}

/**
 * Parses an access file; `path` is for the error.
 * @throws SwarmError `invalid` with the line
 */
export function parseAccessList(text: string, path: string): AccessList {
  const entries: Entry[] = [];
  for (const [at, line] of linesOf(text).entries()) {
    const content = line.trim();
    if (content === "" || content.startsWith("#")) continue;
    entries.push(entryOf(content, (why) => invalid(`${path} line ${at + 1}: ${why}`)));
  }
  if (entries.length > PEOPLE_MAX) throw invalid(`${path} names more than ${PEOPLE_MAX} people`);
  const byToken = (shown: Buffer): Person | undefined => {
    // Every token is compared, so that timing does not reveal the position of a match.
    const found = entries.filter((entry) => entry.token && timingSafeEqual(entry.token, shown));
    return found[0] && { ...found[0], nodeLogin: { tokenDigest: shown.toString("hex") } };
  };
  const find = ({ certificate, token, tokenDigest }: Credentials): Person | undefined => {
    if (token !== undefined) return byToken(createHash("sha256").update(token).digest());
    if (tokenDigest !== undefined) return byToken(Buffer.from(tokenDigest, "hex"));
    if (!certificate) return undefined;
    const { cn, ous } = certificate;
    const entry = entries.find(
      (one) => one.cn === cn || (one.ou !== undefined && ous.includes(one.ou)),
    );
    return entry && { name: cn, role: entry.role, label: entry.label, nodeLogin: { certificate } };
  };
  const admins = entries.filter(({ role }) => role === "admin");
  return { find, admins: admins.map(({ name }) => name) };
}
