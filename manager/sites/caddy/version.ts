/** The first Caddy that can retry the connection for a request with a body. Older ones answer such a request with 502. */
const QUEUES_BODIES_SINCE = "2.11.2";

/**
 * The version in the output of `caddy version`, if it is older than {@link QUEUES_BODIES_SINCE}. Otherwise empty, also
 * if the output has no version.
 */
export function outdatedCaddy(printed: string): string {
  const [, version] = /(?:^| )v?(2[.]\d+[.]\d+)\b/.exec(printed) ?? [];
  return version && version.localeCompare(QUEUES_BODIES_SINCE, "en", { numeric: true }) < 0
    ? version
    : "";
}

/**
 * A proxy has this file only if its Caddy is known to be 2.11 or later. When an older one tries a refused connection again, it has
 * already returned the body's buffer to its pool, and could send another visitor's upload (caddyserver/caddy#7360).
 */
export const MAY_BUFFER_FILE = ".may-buffer";

/** Shell lines that create or remove {@link MAY_BUFFER_FILE}, and print Caddy's version. */
export const VERSION_SCRIPT = `version=$(caddy version </dev/null)
case \${version#v} in 2.1[1-9].*|2.[2-9][0-9].*) : >${MAY_BUFFER_FILE} ;; *) rm -f ${MAY_BUFFER_FILE} ;; esac
printf '%s\\n' "$version" >&2`;
