import { isSwarmError } from "../../lib/errors.ts";
import { byTime } from "../../contract/views/by-time.ts";
import { notFound } from "../transport/errors.ts";
import { send, ifFound, type Api, type Filters, type Requests } from "../api.ts";
import { currentTask } from "../../contract/views/swarm.ts";
import { placeOf } from "../../contract/views/task-place.ts";
import type { Task } from "../../contract/api/types.ts";

export function listTasks(api: Requests, filters: Filters): Promise<readonly Task[]> {
  return send(api, "GET /tasks", { query: { filters } });
}

/** Lists all tasks of a service, including ended ones. */
export function tasksOf(api: Requests, serviceId: string): Promise<readonly Task[]> {
  return listTasks(api, { service: [serviceId] });
}

/**
 * Reads the task that `name` refers to: an ID, a full name, a prefix of an ID, or the name that `service ps` shows
 * (`service.slot` or `service.node`), which means the current task there. Throws `not-found`.
 */
export async function readTask(api: Api, name: string): Promise<Task> {
  try {
    return await send(api, "GET /tasks/:id", { id: name });
  } catch (error) {
    if (!isSwarmError(error, "not-found")) throw error;
    const task = await ifFound(currentAt(api, name));
    if (task) return task;
    throw notFound("task", name, error);
  }
}

async function currentAt(api: Api, name: string): Promise<Task | undefined> {
  const at = name.lastIndexOf(".");
  if (at <= 0) return undefined;
  const place = name.slice(at + 1);
  const { ID } = await send(api, "GET /services/:id", { id: name.slice(0, at) });
  const inOrder = (await tasksOf(api, ID))
    .filter((task) => placeOf(task) === place)
    .toSorted((a, b) => byTime(a.OrderedAt ?? a.CreatedAt, b.OrderedAt ?? b.CreatedAt));
  return currentTask(inOrder);
}
