import { placeOf } from "../../contract/views/task-place.ts";
import { byName } from "../../lib/by-name.ts";
import type { Node, Task } from "../../contract/api/types.ts";
import { capacityOf, loadsOf, NO_LOAD, type Load, type Room } from "../../client/views/room.ts";
import {
  isWanted,
  nodeName,
  reasonOf,
  tasksByNode,
  type Swarm,
} from "../../contract/views/swarm.ts";

/** Maximum number of tiles per node; the rest are shown as a count. */
export const TILES_MAX = 120;

export interface Tile {
  readonly id: string;
  readonly service: string;
  readonly state: "running" | "starting" | "failed";
  /** Name, state and reason. */
  readonly title: string;
}

export interface Column {
  readonly node: Node;
  readonly name: string;
  /** The known tasks that should run on the node. */
  readonly tasks: readonly Task[];
  readonly capacity: Room;
  readonly allocated: Load;
}

function stateOf({ Status, NotReady }: Task): Tile["state"] {
  if (Status.State === "running" && !NotReady) return "running";
  return Status.State === "failed" || Status.State === "rejected" ? "failed" : "starting";
}

/** The nodes in order of their names, each with the tasks that are to run there. */
export function columnsOf(swarm: Swarm): readonly Column[] {
  const reserved = loadsOf(swarm);
  const tasks = tasksByNode(swarm.tasks);
  return swarm.nodes
    .map((node) => ({
      node,
      name: nodeName(node),
      tasks: tasks.get(node.ID) ?? [],
      capacity: capacityOf(node),
      allocated: reserved.get(node.ID) ?? NO_LOAD,
    }))
    .toSorted((a, b) => byName(a.name, b.name));
}

/** The tasks elsewhere whose slots were on the node `id` before. */
export function movedFrom(id: string, { tasks }: Swarm): readonly Task[] {
  const slotOf = (task: Task): string => `${task.ServiceID} ${placeOf(task)}`;
  const slots = new Set(tasks.filter(({ NodeID }) => NodeID === id).map(slotOf));
  return tasks.filter((task) => task.NodeID !== id && isWanted(task) && slots.has(slotOf(task)));
}

/** The tasks of a node as they are drawn, {@link TILES_MAX} at most. `names` has those of services, by id. */
export function tilesOf(
  tasks: readonly Task[],
  names: ReadonlyMap<string, string>,
): readonly Tile[] {
  return tasks
    .map((task) => {
      const service = names.get(task.ServiceID ?? "") ?? "";
      const reason = reasonOf(task);
      const place = placeOf(task);
      const slot = /^\d+$/.test(place) ? `.${place}` : "";
      const title = `${service}${slot}: ${task.Status.State}${reason && `, ${reason}`}`;
      return { id: task.ID, service, state: stateOf(task), title };
    })
    .toSorted((a, b) => byName(a.title, b.title))
    .slice(0, TILES_MAX);
}
