import { existsSync } from "node:fs";

/** Where an engine looks for its network drivers, and where swarmd registers its own. */
const DOCKER_RUN = "/run/docker";

/** The words before a command that is to find `directory` empty, in a mount namespace of its own. Needs root. */
function withEmpty(directory: string): readonly string[] {
  const script = 'mount -n -t tmpfs -o mode=755 tmpfs "$0"; exec "$@"';
  return ["unshare", "--mount", "--propagation=private", "sh", "-ec", script, directory];
}

/** The words before an engine, which has fixed paths below /run: those of plugins and of containerd. */
export const PRIVATE_RUN: readonly string[] = withEmpty("/run");

/** The words before a swarmd without an engine, which would otherwise use the fabric of an installed Skep. */
export function withoutDockerRun(): readonly string[] {
  return process.getuid?.() === 0 && existsSync(DOCKER_RUN) ? withEmpty(DOCKER_RUN) : [];
}
