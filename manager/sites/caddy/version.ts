/** An older Caddy takes the configuration, but answers a request with a body with 502 when it should try to connect again. */
const HOLDS_BODIES_SINCE = "2.11.2";

/** The version in the output of `caddy version`, if it is older than that. Otherwise empty, also for a build that names none. */
export function outdatedCaddy(printed: string): string {
  const [, version] = /(?:^| )v?(2[.]\d+[.]\d+)\b/.exec(printed) ?? [];
  return version && version.localeCompare(HOLDS_BODIES_SINCE, "en", { numeric: true }) < 0
    ? version
    : "";
}
