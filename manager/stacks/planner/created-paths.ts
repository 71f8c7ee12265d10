/** Decides which missing bind-mount directories nodes may create for a service, as Compose does for `./data:/data`. */
import { isSystemPath } from "../../../contract/bind-mount.ts";
import { CREATE_PATHS_LABEL, createdPaths } from "../../../contract/api/labels.ts";
import type { ServiceSpec } from "../../../contract/api/service-types.ts";
import { mountsIn } from "../../../contract/views/containers.ts";

const NAMES_FILE =
  /^\/etc\/(?:localtime|timezone|hosts|machine-id)$|(?:\.(?:sock|socket|conf|cnf|cfg|ini|toml|ya?ml|pem|crt|key)|\/Caddyfile)\/?$/;

/**
 * Whether a missing path may be created as a directory. Creating one in place of a socket or a configuration file
 * would hide the user's mistake. A wrong "no" is harmless: the node rejects the task and names the path.
 */
function mayBeDirectory(path: string): boolean {
  return !isSystemPath(path) && !NAMES_FILE.test(path);
}

function sourcesOf(spec: ServiceSpec | undefined): readonly string[] {
  const mounts = spec ? mountsIn(spec) : [];
  return [...new Set(mounts.flatMap(({ Type, Source = "" }) => (Type === "bind" ? Source : [])))];
}

/**
 * Labels `spec` with the bind-mount paths that nodes may create. Each path is decided once, when it is first deployed:
 * the directory exists afterwards, and that must not change the spec.
 * @param isWanted whether the directory of a new mount should be created
 */
export function withCreatedPaths(
  spec: ServiceSpec,
  live: ServiceSpec | undefined,
  isWanted: (path: string) => boolean,
): ServiceSpec {
  const deployed = sourcesOf(live);
  const listed = createdPaths(live?.Labels);
  const paths = sourcesOf(spec).filter((path) =>
    deployed.includes(path) ? listed.includes(path) : mayBeDirectory(path) && isWanted(path),
  );
  if (paths.length === 0) return spec;
  return { ...spec, Labels: { ...spec.Labels, [CREATE_PATHS_LABEL]: paths.join(":") } };
}
