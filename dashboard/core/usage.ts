import type { Room } from "../../client/views/room.ts";
import { cpus } from "../../client/views/usage.ts";
import type { Sample } from "../../lib/docker-api/skep-types.ts";
import type { Task } from "../../lib/docker-api/types.ts";

const NANO = 1e9;

/** What the tasks of each node use, by its id, from two measurements of them. Tasks that have only one count as idle. */
export function usageByNode(
  tasks: readonly Task[],
  first: readonly Sample[],
  second: readonly Sample[],
): ReadonlyMap<string, Room> {
  const nodes = new Map(tasks.map(({ ID, NodeID }) => [ID, NodeID ?? ""]));
  const earlier = new Map(first.map((sample) => [sample.TaskID, sample]));
  const used = new Map<string, Room>();
  for (const latest of second) {
    const node = nodes.get(latest.TaskID) ?? "";
    const before = earlier.get(latest.TaskID);
    const { cpu, memory } = used.get(node) ?? { cpu: 0, memory: 0 };
    used.set(node, {
      cpu: cpu + NANO * (cpus({ latest, ...(before && { before }) }) ?? 0),
      memory: memory + (latest.MemoryBytes ?? 0),
    });
  }
  return used;
}
