/** Restrictions that an engine accepts and then drops, with a warning at most. */
import type Docker from "dockerode";
import { failedPrecondition } from "../../../lib/errors.ts";
import type { Task } from "../../../proto/generated.ts";
import { containerSpec } from "./container-config.ts";
import { askApi, engineCall } from "./engine-client.ts";

/** The fields of the engine's `info` response that say what its kernel can limit. */
type Support = Partial<Record<"MemoryLimit" | "SwapLimit" | "PidsLimit", boolean>>;

/** The first minor version of the engine's API that reads `ReadOnlyForceRecursive`. */
const API_MINOR_WITH_RECURSION = 44;

async function refuseLimits({ spec }: Task, docker: Docker, signal: AbortSignal): Promise<void> {
  const { limits, swapBytes } = spec?.resources ?? {};
  const asked = (
    [
      ["MemoryLimit", "memory", (limits?.memoryBytes ?? 0) > 0],
      ["SwapLimit", "swap", (swapBytes?.value ?? -1) >= 0],
      ["PidsLimit", "processes", (limits?.pids ?? 0) > 0],
    ] as const
  ).filter(([, , isSet]) => isSet);
  if (asked.length === 0) return;
  const info = await engineCall<Support>(() => docker.info(), signal);
  const [, what] = asked.find(([field]) => info[field] === false) ?? [];
  if (what)
    throw failedPrecondition(
      `this node's Docker Engine cannot limit ${what}: enable the cgroup controller that "docker info" warns of, or remove the limit`,
    );
}

/** Throws `failed-precondition` if the engine would run the task's container without one of its restrictions. */
export async function refuseUnenforced(
  task: Task,
  docker: Docker,
  signal: AbortSignal,
): Promise<void> {
  await refuseLimits(task, docker, signal);
  const forced = containerSpec(task).mounts.find(({ bind }) => bind?.readOnlyForceRecursive);
  if (!forced) return;
  const { version, minor } = await askApi(docker, signal);
  if (minor < API_MINOR_WITH_RECURSION)
    throw failedPrecondition(
      `Docker Engine ${version} leaves the mounts below ${forced.target} writable: that needs an engine from 25.0 on`,
    );
}
