import path from "node:path";

export interface DefaultPaths {
  readonly stateDir: string;
  readonly socket: string;
}

/** Socket of a swarmd that is run by root. */
export const SYSTEM_SOCKET = "/run/swarm/swarm.sock";

/** State directory of a swarmd that is run by root. */
export const SYSTEM_STATE = "/var/lib/skep";

/** Configuration file of the swarmd that uses {@link SYSTEM_STATE}. */
export const SYSTEM_CONFIG = "/etc/skep/swarmd.yaml";

/** Where Docker's clients look for the engine. */
export const DOCKER_SOCKET = "/run/docker.sock";

/** Where the engine listens while Skep is at {@link DOCKER_SOCKET}. */
export const ENGINE_SOCKET = "/run/docker-engine.sock";

/**
 * The default paths for root, or for a user's own swarmd (XDG Base Directory Specification). They differ, so that
 * both can run without flags.
 */
export function defaultPaths(user: {
  readonly uid: number;
  readonly home: string;
  readonly env: Readonly<Record<string, string | undefined>>;
}): DefaultPaths {
  if (user.uid === 0) return { stateDir: SYSTEM_STATE, socket: SYSTEM_SOCKET };
  const state = user.env["XDG_STATE_HOME"] || path.join(user.home, ".local", "state");
  const stateDir = path.join(state, "skep");
  const runtime = user.env["XDG_RUNTIME_DIR"];
  return {
    stateDir,
    socket: path.join(runtime ? path.join(runtime, "swarm") : stateDir, "swarm.sock"),
  };
}

/** For each systemd unit, the file in which its watchdog notes a hang. */
export const HANG_NOTES = {
  swarmd: "/run/swarmd.hung",
  "skep-fabric": "/run/skep-fabric.hung",
  "skep-docker": "/run/skep-docker.hung",
} as const;
