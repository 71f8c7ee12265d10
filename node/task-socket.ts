import { existsSync } from "node:fs";
import fs from "node:fs/promises";
import path from "node:path";
import type { ApiServer } from "../api/index.ts";
import { messageOf } from "../lib/errors.ts";
import type { Logger } from "../lib/log.ts";
import type { SwarmdOptions } from "./options.ts";
import type { StateDir } from "./state-dir.ts";

/**
 * Inside a container, users other than the owner must reach the socket. On the host, the state directory (0700)
 * keeps them out.
 */
const DIR_MODE = 0o755;

/**
 * Path of the API socket for containers that mount the socket of their engine; null if there is no such engine. Its
 * directory holds nothing else, because containers get the whole directory.
 */
export function taskSocket(
  { runtime, dockerHost }: Pick<SwarmdOptions, "runtime" | "dockerHost">,
  state: Pick<StateDir, "join">,
): string | null {
  const hasSocket = runtime !== "process" && dockerHost.startsWith("unix://");
  return hasSocket ? state.join("api", "docker.sock") : null;
}

/**
 * Opens the API on the socket of `taskSocket` too. Whoever may open the engine's socket may open this one, since both
 * have the same path in a container. If this fails, containers get the engine's own socket.
 */
export async function openTaskSocket(
  api: Pick<ApiServer, "listen">,
  options: SwarmdOptions,
  { state, log }: { readonly state: StateDir; readonly log: Logger },
): Promise<void> {
  const socket = taskSocket(options, state);
  if (socket === null) return;
  try {
    await api.listen(`unix://${socket}`, undefined);
    await fs.chmod(path.dirname(socket), DIR_MODE);
    const { pathname } = new URL(options.dockerHost);
    if (existsSync(pathname)) await fs.chown(socket, -1, (await fs.stat(pathname)).gid);
  } catch (error) {
    const hint = "tasks that mount the engine's socket reach only the engine, not the swarm";
    log.warn({ reason: messageOf(error), hint }, "cannot open the API socket for tasks");
  }
}
