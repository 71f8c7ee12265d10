import { isSwarmError } from "../../lib/errors.ts";
import { byTime } from "../views/by-time.ts";
import { notFound } from "../transport/errors.ts";
import { filtersQuery, segment, type Api } from "../api.ts";
import type { Service } from "../../lib/docker-api/service-types.ts";
import { placeOf } from "../views/task-place.ts";
import type { Task } from "../../lib/docker-api/types.ts";

/** Lists all tasks of a service, including ended ones. */
export function tasksOf(api: Api, serviceId: string): Promise<readonly Task[]> {
  const filters = filtersQuery({ service: [serviceId] });
  return api.request<Task[]>({ method: "GET", path: "/tasks", query: { filters } });
}

/**
 * Reads the task that `name` refers to: an ID, a full name, a prefix of an ID, or the name that `service ps` shows
 * (`service.slot` or `service.node`), which means the newest task there. Throws `not-found`.
 */
export async function readTask(api: Api, name: string): Promise<Task> {
  try {
    return await api.request<Task>({ method: "GET", path: `/tasks/${segment(name)}` });
  } catch (error) {
    if (!isSwarmError(error, "not-found")) throw error;
    const task = await newestAt(api, name);
    if (task) return task;
    throw notFound("task", name, error);
  }
}

async function newestAt(api: Api, name: string): Promise<Task | undefined> {
  const at = name.lastIndexOf(".");
  if (at <= 0) return undefined;
  const place = name.slice(at + 1);
  try {
    const path = `/services/${segment(name.slice(0, at))}`;
    const { ID } = await api.request<Service>({ method: "GET", path });
    return (await tasksOf(api, ID))
      .filter((task) => placeOf(task) === place)
      .toSorted((a, b) => byTime(b.OrderedAt ?? b.CreatedAt, a.OrderedAt ?? a.CreatedAt))[0];
  } catch (error) {
    if (isSwarmError(error, "not-found")) return undefined;
    throw error;
  }
}
