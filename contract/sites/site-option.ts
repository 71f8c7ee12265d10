/** The names at which the swarm's proxy serves a service, as in `shop.example.com/api:8000`. */
import { entriesOf } from "../api/host-access.ts";
import { PORT_MAX } from "../../lib/host-port.ts";
import { refuse, type ValueType } from "../options/values.ts";

export const HTTPS_LABEL = "skep.https";

export interface Site {
  readonly name: string;
  readonly path: string;
  readonly port: number;
}

/** Neither has a character that means something in the proxy's configuration, a file name or a URL. */
const NAME = /^(?:[a-z\d](?:[a-z\d-]{0,61}[a-z\d])?\.)+[a-z](?:[a-z\d-]{0,61}[a-z\d])?$/;
const PATH = /^(?:\/(?!\.\.?(?:\/|$))[a-z\d._~-]+)*$/;

const NAME_CHARS_MAX = 249;
const PATH_CHARS_MAX = 200;

export function isSiteName(name: string): boolean {
  return name.length <= NAME_CHARS_MAX && NAME.test(name);
}

export function siteText({ name, path, port }: Site): string {
  return `${name}${path}:${port}`;
}

/** Names and paths are matched without regard to case. Throws `invalid`. */
export function parseSite(text: string): Site {
  const [, name = "", given = "", digits] =
    /^([^/:]*)([^:]*):(\d+)$/.exec(text.toLowerCase()) ?? [];
  const path = given.replace(/\/$/, "");
  const port = Number(digits);
  if (!(port >= 1 && port <= PORT_MAX))
    refuse(`"${text}" is not a name with the service's port: write it like shop.example.com:8000`);
  if (!isSiteName(name))
    refuse(
      `"${name}" is not a DNS name with a dot. Wildcards and IP addresses cannot be served. Write it without a final dot, and other letters than a to z in Punycode`,
    );
  if (path.length > PATH_CHARS_MAX || !PATH.test(path))
    refuse(`"${given}" is not a path such as /api: use letters, digits, "-", "_", "." and "~"`);
  return { name, path, port };
}

export const SITES: ValueType<readonly Site[]> = {
  kind: "list",
  parse: (text) => entriesOf(text).map(parseSite),
  format: (sites) => sites.map(siteText).join(","),
};
