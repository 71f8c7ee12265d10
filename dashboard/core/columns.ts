import { placeOf } from "../../client/views/task-place.ts";
import { byName } from "../../lib/by-name.ts";
import type { Service } from "../../lib/docker-api/service-types.ts";
import type { Node, Task } from "../../lib/docker-api/types.ts";
import { capacityOf, loadsOf, NO_LOAD, type Load, type Room } from "../../client/views/room.ts";
import {
  nodeName,
  reasonOf,
  serviceName,
  tasksByNode,
  type Swarm,
} from "../../client/views/swarm.ts";

/** Most tiles drawn for one node; the rest is a number. */
export const TILES_MAX = 120;

/** A task on the map. */
export interface Tile {
  readonly id: string;
  readonly service: string;
  readonly hue: number;
  readonly state: "running" | "starting" | "failed";
  /** Name, state and reason. */
  readonly title: string;
}

/** A node on the map. */
export interface Column {
  readonly node: Node;
  readonly name: string;
  /** Those that are to run there, as far as they are known. */
  readonly tasks: readonly Task[];
  readonly capacity: Room;
  readonly allocated: Load;
}

/** Number of colours for services. More could not be told apart. */
const HUES = 15;
/** The first hue and the distance to the next, in degrees. They leave out red, which means failure. */
const HUE_FIRST = 35;
const HUE_STEP = 20;

/**
 * The colours of services by their names, as hues in degrees. A name mostly keeps its colour; of two that would have
 * the same, the younger service takes the next one that is free.
 */
export function huesOf(services: readonly Service[]): ReadonlyMap<string, number> {
  const hues = new Map<string, number>();
  const taken = new Set<number>();
  const byAge = services.toSorted((a, b) => (a.CreatedAt < b.CreatedAt ? -1 : 1));
  for (const name of byAge.map(serviceName)) {
    let hash = 0;
    for (const char of name) hash = (Math.imul(hash, 31) + (char.codePointAt(0) ?? 0)) >>> 0;
    if (taken.size === HUES) taken.clear();
    // Neighbours are far apart on the colour wheel.
    while (taken.has(hash % HUES)) hash += 4;
    taken.add(hash % HUES);
    hues.set(name, HUE_FIRST + (hash % HUES) * HUE_STEP);
  }
  return hues;
}

function stateOf({ Status }: Task): Tile["state"] {
  if (Status.State === "running") return "running";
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

/** The tasks of a node as they are drawn, {@link TILES_MAX} at most. `names` has those of services, by id. */
export function tilesOf(
  tasks: readonly Task[],
  names: ReadonlyMap<string, string>,
  hues: ReadonlyMap<string, number>,
): readonly Tile[] {
  return tasks
    .map((task) => {
      const service = names.get(task.ServiceID ?? "") ?? "";
      const reason = reasonOf(task);
      const place = placeOf(task);
      const slot = /^\d+$/.test(place) ? `.${place}` : "";
      const title = `${service}${slot}: ${task.Status.State}${reason && `, ${reason}`}`;
      return { id: task.ID, service, hue: hues.get(service) ?? 0, state: stateOf(task), title };
    })
    .toSorted((a, b) => byName(a.title, b.title))
    .slice(0, TILES_MAX);
}
