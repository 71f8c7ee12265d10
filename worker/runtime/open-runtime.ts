import { existsSync, mkdirSync, readFileSync, writeFileSync } from "node:fs";
import { join } from "node:path";
import { isSwarmError } from "../../lib/errors.ts";
import { hostArchitecture } from "./describe-host.ts";
import {
  openDockerRuntime,
  type DockerRuntimeModules,
  type DockerRuntimeOptions,
} from "./docker/docker-runtime.ts";
import { taskFileDirOf } from "./task-files.ts";
import { openProcessRuntime } from "./process/process-runtime.ts";
import { hasPortsOnNode } from "./process/task-ports.ts";
import { RuntimeSet } from "./runtime-set.ts";
import type { Runtime } from "./runtime.ts";
import type { NodeScope } from "../../model/task-scope.ts";

/** The runtime chosen for a node; `auto` uses Docker if its engine answers. */
export type RuntimeChoice = "auto" | "docker" | "process";

export interface OpenRuntimeOptions extends Pick<DockerRuntimeOptions, "images" | "limitTaskLogs"> {
  readonly choice: RuntimeChoice;
  /** Socket of the local engine, `unix:///path`. */
  readonly dockerHost: string;
  /** Private directory for the state of the runtimes; created if missing. */
  readonly dir: string;
  /** Socket of swarmd's own API, which containers get in place of the engine's; null = none. */
  readonly apiSocket: string | null;
  /** Other Unix sockets that swarmd listens on. */
  readonly ownSockets: readonly string[];
  readonly cdiDirs: readonly string[];
  readonly node: Pick<NodeScope, "nodeId" | "hostname">;
}

const USUAL_SOCKET = "/var/run/docker.sock";
/** File with the address of the engine on which this node has run containers. */
const ENGINE_NOTE = "engine";

/** Below the runtimes' directory. */
const PROCESSES_DIR = "processes";

/**
 * Why the tasks of a rootless node cannot be on overlays, whatever its kernel allows; empty if they can. `dir` is the
 * runtimes' directory.
 */
export function overlayObstacle(runtime: Runtime, dir: string): string {
  if (runtime.onEngine)
    return "containers cannot join the overlays of an ordinary user: start it with --runtime process";
  if (hasPortsOnNode(join(dir, PROCESSES_DIR)))
    return "it has tasks that began without overlays: drain the node, and then restart swarmd";
  return "";
}

/**
 * Opens the runtimes of this node. The process runtime is always available; Docker is if it was chosen, or if it
 * answers under `auto`. If this node has used the engine before, its containers may still run, so an engine that
 * does not answer is waited for (see {@link Runtime.adopt}). Throws `unavailable` if Docker was
 * chosen, was never used here and does not answer.
 */
export async function openRuntime(
  options: OpenRuntimeOptions,
  modules: DockerRuntimeModules,
  signal: AbortSignal,
): Promise<Runtime> {
  const { dir, cdiDirs } = options;
  const node = { ...options.node, architecture: hostArchitecture(), os: "linux" };
  const container = await openContainers({ ...options, node }, modules, signal);
  const processes = { dir: join(dir, PROCESSES_DIR), node, cdiDirs, launchProcess: true };
  const process = await openProcessRuntime(processes, modules);
  return new RuntimeSet({ container, process }, modules);
}

async function openContainers(
  options: OpenRuntimeOptions & { readonly node: NodeScope },
  modules: DockerRuntimeModules,
  signal: AbortSignal,
): Promise<Runtime | null> {
  const { choice, dockerHost, dir, images, node, apiSocket: api, ownSockets } = options;
  if (choice === "process") return null;
  const { log } = modules;
  const taskFileDir = taskFileDirOf(join(dir, "containers"));
  const path = dockerHost.replace(/^unix:\/\//, "");
  const names = [path, USUAL_SOCKET, ...ownSockets];
  const apiSocket = api === null ? null : { path: api, engine: path, names };
  const imageRecords = join(dir, "images.json");
  const kept = {
    lastOutputDir: join(dir, "last-output"),
    writableFileDir: join(dir, "writable-files"),
    limitTaskLogs: options.limitTaskLogs,
  };
  const files = { taskFileDir, imageRecords, freezeDir: join(dir, "freezes") };
  const engine = { dockerHost, images, node, apiSocket, ...files, ...kept };
  const note = join(dir, ENGINE_NOTE);
  const isKnown = existsSync(note) && readFileSync(note, "utf8") === dockerHost;
  try {
    const runtime = await openDockerRuntime({ ...engine, isAwaited: false }, modules, signal);
    if (!isKnown) {
      mkdirSync(dir, { recursive: true, mode: 0o700 });
      writeFileSync(note, dockerHost, { mode: 0o600 });
    }
    log.info({ dockerHost }, "containers run on the docker engine");
    return runtime;
  } catch (error) {
    signal.throwIfAborted();
    if (!isSwarmError(error)) throw error;
    if (isKnown) {
      const hint = "start it, or give up its containers with --runtime process";
      log.warn({ dockerHost, hint }, "the docker engine does not answer, waiting for it");
      return openDockerRuntime({ ...engine, isAwaited: true }, modules, signal);
    }
    if (choice === "docker") throw error;
    const reason = error.message;
    log.info({ dockerHost, reason }, "no docker engine answers, only processes can run");
    return null;
  }
}
