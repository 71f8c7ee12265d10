import { isIPv4 } from "node:net";
import { Condition } from "../../../lib/condition.ts";
import type { LocalOverlay } from "./local-overlay.ts";
import { isTaskLink } from "./names.ts";
import type { Tools } from "./tools.ts";
import type { ShownRoute } from "./used-subnets.ts";

/** A serving task of this node that has no link on one of its overlays. */
export interface LostTask {
  readonly taskId: string;
  readonly network: string;
  readonly address: string;
}

/**
 * The node's serving tasks to which the fabric (the network namespace with the node's overlays) has no route. A task
 * that has just ended is included until the managers know. Standalone containers are excluded: their owner starts and
 * stops them.
 */
export async function lostTasks(
  fabric: Tools,
  overlays: Iterable<LocalOverlay>,
): Promise<readonly LostTask[]> {
  const tasks: LostTask[] = [];
  for (const { map, nodeId } of overlays)
    for (const { taskId, serviceId, address, nodeId: holder, serves } of map.tasks.values())
      if (holder === nodeId && serves && serviceId !== "" && isIPv4(address))
        tasks.push({ taskId, network: map.network.name, address });
  if (tasks.length === 0) return [];
  const shown = await fabric.run("ip", ["-4", "-json", "route", "show"]);
  const routes = JSON.parse(shown || "[]") as readonly ShownRoute[];
  const linked = new Set(routes.flatMap(({ dst, dev = "" }) => (isTaskLink(dev) ? dst : [])));
  return tasks.filter(({ address }) => !linked.has(address));
}

/** How long a task must lack its link to count as lost, milliseconds: an exiting task loses its link first. */
export const LOST_AFTER_MS = 2_000;

/** The tasks that have been without a link for a while, as after a manual disconnection, or with a new fabric. */
export class LostTasks {
  /** Notified when there are such tasks. */
  readonly found = new Condition();
  #confirmed: readonly LostTask[] = [];
  /** When each task was first seen without a link, by task id. */
  #since: ReadonlyMap<string, number> = new Map();

  get all(): readonly LostTask[] {
    return this.#confirmed;
  }

  /** Records the result of {@link lostTasks}. Returns whether to check again after {@link LOST_AFTER_MS}. */
  note(tasks: readonly LostTask[], nowMs: number): boolean {
    const before = this.#since;
    const since = ({ taskId }: LostTask): number => before.get(taskId) ?? nowMs;
    this.#since = new Map(tasks.map((task) => [task.taskId, since(task)]));
    this.#confirmed = tasks.filter((task) => nowMs - since(task) >= LOST_AFTER_MS);
    if (this.#confirmed.length > 0) this.found.notifyAll();
    return this.#confirmed.length < tasks.length;
  }
}
