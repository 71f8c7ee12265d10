/** The names at which the swarm's proxy serves a service, as in `shop.example.com/api:8000`. */
import { entriesOf } from "../api/host-access.ts";
import { PORT_MAX } from "../../lib/host-port.ts";
import { blockOf } from "../../lib/subnet.ts";
import { refuse, type ValueType } from "../options/values.ts";
import type { ServiceSpec } from "../api/service-types.ts";

export const HTTPS_LABEL = "skep.https";
export const CERTIFICATE_LABEL = "skep.https.certificate";
export const PASSWORD_LABEL = "skep.https.password";
export const ALLOW_LABEL = "skep.https.allow";
export const LOG_LABEL = "skep.https.log";

/** The container name under which request lines appear in a service's log. No sidecar can have this name. */
export const REQUESTS_CONTAINER = "@proxy";

export interface Site {
  readonly name: string;
  readonly path: string;
  readonly port: number;
}

/** Valid host names and paths. They exclude all characters that are special in Caddy's configuration, a file name or a URL. */
const NAME = /^(?:[a-z\d](?:[a-z\d-]{0,61}[a-z\d])?\.)+[a-z](?:[a-z\d-]{0,61}[a-z\d])?$/;
const PATH = /^(?:\/(?!\.\.?(?:\/|$))[a-z\d._~-]+)*$/;

const NAME_CHARS_MAX = 249;
const PATH_CHARS_MAX = 200;
const RANGES_MAX = 200;

export function isSiteName(name: string): boolean {
  return name.length <= NAME_CHARS_MAX && NAME.test(name) && URL.canParse(`https://${name}`);
}

/** Whether `name` is a wildcard such as `*.example.com`, which covers all names with one DNS label in place of the `*`. */
export function isWildcardName(name: string): boolean {
  return name.startsWith("*.");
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
  if (!isSiteName(isWildcardName(name) ? name.slice(2) : name))
    refuse(
      `"${name}" is not a DNS name with a dot. IP addresses cannot be served, and a wildcard looks like *.example.com. Write it without a final dot, and other letters than a to z in Punycode`,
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

/** Address ranges, each in its shortest form. A list without any would open the site to all, so it is refused. */
export const ALLOWED_RANGES: ValueType<readonly string[]> = {
  kind: "list",
  parse(text) {
    const entries = entriesOf(text);
    if (entries.length === 0 || entries.length > RANGES_MAX)
      refuse(`give 1 to ${RANGES_MAX} address ranges`);
    return entries.map(
      (one) => blockOf(one) ?? refuse(`"${one}" is not an address, or a range like 192.0.2.0/24`),
    );
  },
  format: (ranges) => ranges.join(","),
};

/** `shop.example.com/api` for `shop.example.com/api:8000`. */
export const siteOf = (entry: string): string => entry.toLowerCase().replace(/\/?:\d+$/, "");

/** The names and paths at which the service is served. */
export function sitesIn({ Labels }: ServiceSpec): readonly string[] {
  return entriesOf(Labels?.[HTTPS_LABEL]).map(siteOf);
}
