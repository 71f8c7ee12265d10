import { mkdir, writeFile } from "node:fs/promises";
import { join } from "node:path";
import { start } from "../child.ts";
import { PRIVATE_RUN } from "../private-run.ts";
import type { Site } from "../site.ts";
import type { StartDaemon } from "./swarm.ts";

const SWARM_PORT = 2377;

/** Starts Docker Engines that are isolated from the host's own, each in a network namespace. */
export function dockerDaemons(directory: string, site: Site): StartDaemon {
  return async (index) => {
    const home = join(directory, `docker${index}`);
    await mkdir(home, { recursive: true });
    const config = join(home, "daemon.json");
    await writeFile(config, "{}");
    const socketPath = join(home, "docker.sock");
    const options = [
      `--config-file=${config}`,
      `--data-root=${join(home, "data")}`,
      `--exec-root=${join(home, "exec")}`,
      `--pidfile=${join(home, "pid")}`,
      `--host=unix://${socketPath}`,
    ];
    const process_ = start({
      command: "dockerd",
      args: options,
      namespace: site.namespaces[index] ?? null,
      within: PRIVATE_RUN,
      quiet: true,
    });
    return { process: process_, socketPath, addr: `${site.hosts[index]}:${SWARM_PORT}` };
  };
}
