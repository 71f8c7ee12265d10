import { readFileSync } from "node:fs";
import { replaceFileSync } from "../../../lib/durable-file.ts";
import { tryOr } from "../../../lib/errno.ts";
import { ContainerSpecSidecarStop, type Task } from "../../../proto/generated.ts";
import type { TaskFileDir } from "../task-files.ts";
import { containerSockets } from "./container-ports.ts";
import type { ContainerView } from "./container-view.ts";
import { entryPorts, servesTraffic } from "./serves-traffic.ts";

const { AUTO, BEFORE } = ContainerSpecSidecarStop;

async function decide(
  task: Task,
  views: readonly ContainerView[],
  signal: AbortSignal,
): Promise<readonly string[]> {
  const entries = entryPorts(task);
  const found = await Promise.all(views.map((view) => view.find(signal)));
  const [main, ...sockets] = await containerSockets(found);
  const first = (task.spec?.sidecars ?? []).filter(({ container }, at) => {
    const setting = container?.sidecarStop ?? AUTO;
    if (setting !== AUTO) return setting === BEFORE;
    const own = sockets[at];
    // If its sockets cannot be seen, any sidecar of a task with clients may be its proxy.
    return main && own ? servesTraffic(own, main, entries) : entries.length > 0;
  });
  return first.map(({ name }) => name);
}

/**
 * The names of the sidecars that stop before the main container. `views` has that container, and then each sidecar.
 * Containers close their sockets as they stop, so the first answer is noted for later attempts and for the next swarmd.
 */
export async function sidecarsToStopFirst(
  task: Task,
  views: readonly ContainerView[],
  fileDir: Pick<TaskFileDir, "notePath">,
  signal: AbortSignal,
): Promise<readonly string[]> {
  const path = (): string => fileDir.notePath(task.id, "stop-first");
  const noted = tryOr(() => readFileSync(path(), "utf8"), undefined);
  if (noted !== undefined) return noted.split("\n");
  const names = await decide(task, views, signal);
  // A full disk must not keep a task from stopping.
  tryOr(() => replaceFileSync(path(), names.join("\n"), { flush: false }), undefined);
  return names;
}
