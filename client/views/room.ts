import type { Service } from "../../contract/api/service-types.ts";
import type { Node, Task } from "../../contract/api/types.ts";
import { sidecarsIn } from "../../contract/views/containers.ts";
import { tasksByNode, type Swarm } from "../../contract/views/swarm.ts";

/** CPUs and memory, in the units of the API. */
export interface Room {
  readonly cpu: number;
  readonly memory: number;
}

const NONE: Room = { cpu: 0, memory: 0 };

const sum = (a: Room, b: Room): Room => ({ cpu: a.cpu + b.cpu, memory: a.memory + b.memory });

export function capacityOf({ Description: { Resources } }: Node): Room {
  return { cpu: Resources?.NanoCPUs ?? 0, memory: Resources?.MemoryBytes ?? 0 };
}

function reservedBy({ Spec }: Service): Room {
  return [Spec, ...sidecarsIn(Spec)].reduce((room, { TaskTemplate }) => {
    const { NanoCPUs = 0, MemoryBytes = 0 } = TaskTemplate.Resources?.Reservations ?? {};
    return sum(room, { cpu: NanoCPUs, memory: MemoryBytes });
  }, NONE);
}

/** How many tasks are to run on a node, and what they reserve together. */
export interface Load extends Room {
  readonly count: number;
}

export const NO_LOAD: Load = { ...NONE, count: 0 };

/** The load of each node that has tasks, by its id. */
export function loadsOf({ services, tasks, loads }: Swarm): ReadonlyMap<string, Load> {
  if (loads)
    return new Map(
      loads.map((one) => [
        one.ID,
        { cpu: one.NanoCPUs, memory: one.MemoryBytes, count: one.Tasks },
      ]),
    );
  const rooms = new Map(services.map((service) => [service.ID, reservedBy(service)]));
  const total = (there: readonly Task[]): Load => ({
    ...there.reduce((room, { ServiceID = "" }) => sum(room, rooms.get(ServiceID) ?? NONE), NONE),
    count: there.length,
  });
  return new Map([...tasksByNode(tasks)].map(([node, there]) => [node, total(there)]));
}

/** The ready node with the most reserved memory, then CPUs, then tasks; undefined if none has tasks. */
export function fullestNode(swarm: Swarm): Node | undefined {
  const loads = loadsOf(swarm);
  const loaded = swarm.nodes
    .filter(({ ID, Status }) => Status.State === "ready" && loads.has(ID))
    .map((node) => ({ node, ...(loads.get(node.ID) ?? NO_LOAD) }));
  return loaded.toSorted((a, b) => b.memory - a.memory || b.cpu - a.cpu || b.count - a.count)[0]
    ?.node;
}
