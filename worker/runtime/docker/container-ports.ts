import { readFile } from "node:fs/promises";
import type { ContainerInspectInfo } from "dockerode";
import { isErrnoException } from "../../../lib/errno.ts";
import { listenedPortsOf } from "../listened-ports.ts";

/**
 * Those of `ports` on which a container listens. Null if it has ended, or if its process is not visible from here, as
 * when the engine runs in a virtual machine.
 */
export async function containerListensOn(
  { Id, State }: Pick<ContainerInspectInfo, "Id" | "State">,
  ports: readonly number[],
): Promise<readonly number[] | null> {
  try {
    // In another PID namespace, the number belongs to an unrelated process.
    if (!(await readFile(`/proc/${State.Pid}/cgroup`, "latin1")).includes(Id)) return null;
    const listened = await listenedPortsOf(State.Pid);
    return ports.filter((port) => listened.has(port));
  } catch (error) {
    if (isErrnoException(error)) return null;
    throw error;
  }
}
