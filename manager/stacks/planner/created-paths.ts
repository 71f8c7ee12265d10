/** The directories that the swarm may create for a service, as Compose does for `./data:/data`. */
import { isSystemPath } from "../../../contract/bind-mount.ts";
import { CREATE_PATHS_LABEL, createdPaths } from "../../../contract/api/labels.ts";
import type { ServiceSpec } from "../../../contract/api/service-types.ts";
import { mountsIn } from "../../../contract/views/containers.ts";

const NAMES_FILE =
  /^\/etc\/(?:localtime|timezone|hosts|machine-id)$|(?:\.(?:sock|socket|conf|cnf|cfg|ini|toml|ya?ml|pem|crt|key)|\/Caddyfile)\/?$/;

/**
 * Whether a missing path can be meant as a directory. One in place of a socket or of a file of settings would hide the
 * mistake. If the name misleads, the node rejects the task and names the path, so nothing is lost.
 */
function mayBeDirectory(path: string): boolean {
  return !isSystemPath(path) && !NAMES_FILE.test(path);
}

function sourcesOf(spec: ServiceSpec | undefined): readonly string[] {
  const mounts = spec ? mountsIn(spec) : [];
  return [...new Set(mounts.flatMap(({ Type, Source = "" }) => (Type === "bind" ? Source : [])))];
}

/**
 * A mount is judged once, when it is first deployed. Later its directory exists, and that must not change the service.
 * @param isWanted whether a new mount asks for its directory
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
