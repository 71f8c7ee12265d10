import { join } from "node:path";
import { killEngine, processesOn, startEngine } from "../containers/engine.ts";
import type { Site } from "../site.ts";
import type { StartDaemon } from "./swarm.ts";

const SWARM_PORT = 2377;

/** Starts Docker Engines that are isolated from the host's own, each in a network namespace. */
export function dockerDaemons(directory: string, site: Site, signal: AbortSignal): StartDaemon {
  return async (index) => {
    const namespace = site.namespaces[index] ?? "";
    const engine = await startEngine(join(directory, `docker${index}`), namespace, signal);
    const { process, socketPath } = engine;
    const stop = (): Promise<void> => killEngine(engine, namespace, new AbortController().signal);
    const addr = `${site.hosts[index]}:${SWARM_PORT}`;
    return { process, socketPath, addr, stop, pids: () => processesOn(engine, ["dockerd"]) };
  };
}
