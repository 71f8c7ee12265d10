import type { ContainerInspectInfo } from "dockerode";
import { onErrno } from "../../../lib/errno.ts";
import { listenedPortsOf, socketsOf, type TableSocket } from "../listened-ports.ts";
import { namespaceOf, openFilesBelow, textOf } from "../proc.ts";

type Container = Pick<ContainerInspectInfo, "Id" | "State">;

/** Whether the container's process runs here. In another PID namespace, its number belongs to an unrelated process. */
function isVisible({ Id, State }: Container): boolean {
  return textOf(`/proc/${State.Pid}/cgroup`).includes(Id);
}

/**
 * Those of `ports` on which a container listens. Null if it has ended, or if its process is not visible from here, as
 * when the engine runs in a virtual machine.
 */
export async function containerListensOn(
  container: Container,
  ports: readonly number[],
): Promise<readonly number[] | null> {
  if (!isVisible(container)) return null;
  const listened = await listenedPortsOf(container.State.Pid).catch(onErrno(null));
  return listened && ports.filter((port) => listened.has(port));
}

/**
 * The TCP and UDP sockets of each container, in the network namespace of the first. Null for one that has ended, or
 * whose open files are not visible from here, as without root.
 */
export async function containerSockets(
  containers: readonly (Container | null)[],
): Promise<readonly (readonly TableSocket[] | null)[]> {
  const pid = containers[0]?.State.Pid ?? 0;
  const tables = await Promise.all([socketsOf(pid, "tcp"), socketsOf(pid, "udp")]).catch(
    onErrno(null),
  );
  return containers.map((one) => {
    if (!tables || !one || !isVisible(one) || namespaceOf(one.State.Pid, "net") === "") return null;
    const files = openFilesBelow(one.State.Pid);
    return tables.flat().filter(({ link }) => files.has(link));
  });
}
