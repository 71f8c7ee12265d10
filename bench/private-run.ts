import { existsSync } from "node:fs";

/** Where an engine looks for its network drivers, and where swarmd registers its own. */
const DOCKER_RUN = "/run/docker";

/** Command prefix that hides the contents of `directory`, in a private mount namespace. Needs root. */
function withEmpty(directory: string): readonly string[] {
  const script = 'mount -n -t tmpfs -o mode=755 tmpfs "$0"; exec "$@"';
  return ["unshare", "--mount", "--propagation=private", "sh", "-ec", script, directory];
}

/** Command prefix for an engine, which has fixed paths below /run for plugins and containerd. */
export const PRIVATE_RUN: readonly string[] = withEmpty("/run");

/** Command prefix for a swarmd without an engine, which would otherwise use the fabric of an installed Skep. */
export function withoutDockerRun(): readonly string[] {
  return process.getuid?.() === 0 && existsSync(DOCKER_RUN) ? withEmpty(DOCKER_RUN) : [];
}
