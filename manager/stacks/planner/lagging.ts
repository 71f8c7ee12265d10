import type { ServiceSpec } from "../../../contract/api/service-types.ts";
import type { Api } from "../../../client/api.ts";
import { listTasks } from "../../../client/calls/tasks.ts";
import { hasEnded } from "../../../contract/views/snapshot.ts";
import { mayPassStorage } from "./replacements.ts";
import type { StackObjects } from "../../../client/stack/stack-objects.ts";

/** The specs of the tasks that have not ended, and those that an update may still roll back to; none unless `wanted` may take over storage. */
export async function readLagging(
  api: Api,
  { services }: StackObjects,
  wanted: readonly ServiceSpec[],
): Promise<readonly ServiceSpec[]> {
  const specs = new Map(services.map(({ ID, Spec }) => [ID, Spec]));
  if (!mayPassStorage([...specs.values()], wanted)) return [];
  const tasks = await listTasks(api, { service: [...specs.keys()] });
  const running = tasks.flatMap((task) => {
    const spec = specs.get(task.ServiceID ?? "");
    return spec && !hasEnded(task) ? { ...spec, TaskTemplate: task.Spec } : [];
  });
  const updating = services.filter(({ UpdateStatus }) => UpdateStatus?.State === "updating");
  return [...running, ...updating.flatMap(({ PreviousSpec }) => PreviousSpec ?? [])];
}
