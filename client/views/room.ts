import type { Service } from "../../lib/docker-api/service-types.ts";
import type { Node, Task } from "../../lib/docker-api/types.ts";
import { tasksByNode, type Swarm } from "./swarm.ts";

/** CPUs and memory, in the units of the API. */
export interface Room {
  readonly cpu: number;
  readonly memory: number;
}

const NONE: Room = { cpu: 0, memory: 0 };

const sum = (a: Room, b: Room): Room => ({ cpu: a.cpu + b.cpu, memory: a.memory + b.memory });

/** What a node has. */
export function capacityOf({ Description: { Resources } }: Node): Room {
  return { cpu: Resources?.NanoCPUs ?? 0, memory: Resources?.MemoryBytes ?? 0 };
}

function reservedBy(service: Service): Room {
  const { NanoCPUs = 0, MemoryBytes = 0 } = service.Spec.TaskTemplate.Resources?.Reservations ?? {};
  return { cpu: NanoCPUs, memory: MemoryBytes };
}

/** What the tasks of each node reserve together, by the node's id. */
export function allocated({ services, tasks }: Swarm): ReadonlyMap<string, Room> {
  const rooms = new Map(services.map((service) => [service.ID, reservedBy(service)]));
  const total = (there: readonly Task[]): Room =>
    there.reduce((room, { ServiceID = "" }) => sum(room, rooms.get(ServiceID) ?? NONE), NONE);
  return new Map([...tasksByNode(tasks)].map(([node, there]) => [node, total(there)]));
}

/** The ready node with the most reserved memory, then CPUs, then tasks; undefined if none has tasks. */
export function fullestNode(swarm: Swarm): Node | undefined {
  const rooms = allocated(swarm);
  const tasks = tasksByNode(swarm.tasks);
  const loads = swarm.nodes
    .filter(({ ID, Status }) => Status.State === "ready" && tasks.has(ID))
    .map((node) => ({
      node,
      ...(rooms.get(node.ID) ?? NONE),
      count: tasks.get(node.ID)?.length ?? 0,
    }));
  return loads.toSorted((a, b) => b.memory - a.memory || b.cpu - a.cpu || b.count - a.count)[0]
    ?.node;
}
