import { join } from "node:path";
import { systemClock } from "../../lib/clock.ts";
import { silentLog } from "../../lib/log.ts";
import {
  openDockerRuntime,
  type DockerRuntimeModules,
  type ImageOptions,
} from "../../worker/runtime/docker/docker-runtime.ts";
import type { ApiSocket } from "../../worker/runtime/docker/api-socket.ts";
import type { Runtime } from "../../worker/runtime/runtime.ts";

/** The node of the tests' runtimes. */
export const NODE = { nodeId: "node1", hostname: "host-a", architecture: "x86_64", os: "linux" };

/** swarmd's defaults, except that images are not removed during a test. */
export const IMAGES: ImageOptions = { preferLocal: false, collect: null };

/** Opens a Docker runtime on the engine at `dockerHost` that keeps its files in `dir`. */
export function openEngineRuntime(
  dockerHost: string,
  dir: string,
  images: ImageOptions = IMAGES,
  apiSocket: ApiSocket | null = null,
  more: Partial<DockerRuntimeModules> = {},
): Promise<Runtime> {
  const options = {
    dockerHost,
    taskFileDir: join(dir, "payloads"),
    imageRecords: join(dir, "images.json"),
    freezeDir: join(dir, "freezes"),
    images,
    writableFileDir: join(dir, "writable-files"),
    lastOutputDir: join(dir, "last-output"),
    node: NODE,
    apiSocket,
    isAwaited: false,
  };
  const modules = { clock: systemClock, log: silentLog, ...more };
  return openDockerRuntime(options, modules, new AbortController().signal);
}
