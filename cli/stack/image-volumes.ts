/**
 * An image can declare a volume that the file does not name. Compose hands it on to the container's successor, but here it
 * ends with its task. Only a node that runs the image knows of it, and for a cache it is right not to tie a replica to its node.
 */
import { send, type Api } from "../../client/api.ts";
import { listTasks } from "../../client/calls/tasks.ts";
import type { Prepared } from "../../client/stack/prepared.ts";
import { stackFilters } from "../../client/stack/stack-objects.ts";
import { cancelled } from "../../lib/abort.ts";
import { confirm } from "../confirm.ts";
import type { Context } from "../context.ts";
import { printable } from "../render/printable.ts";

interface ImageVolume {
  readonly serviceId: string;
  readonly hasData: boolean;
  readonly advice: string;
}

async function imageVolumes(api: Api, stack: string): Promise<readonly ImageVolume[]> {
  const wanted = await listTasks(api, { ...stackFilters(stack), "desired-state": ["running"] });
  const tasks = wanted.filter(({ Status }) => Status.State === "running");
  if (tasks.length === 0) return [];
  const { Volumes } = await send(api, "GET /skep/v1/volumes");
  const byId = new Map(tasks.map((task) => [task.ID, task]));
  const services = await send(api, "GET /services", { query: { filters: stackFilters(stack) } });
  return Volumes.flatMap(({ Mount, IsEmpty }) => {
    const service = services.find(({ ID }) => ID === byId.get(Mount?.TaskID ?? "")?.ServiceID);
    if (!service || !Mount) return [];
    const advice = `the image of ${service.Spec.Name} declares a volume at ${Mount.Target}, which ends with its task. To keep such data, add ${Mount.Target} to the service's volumes`;
    return { serviceId: service.ID, hasData: !IsEmpty, advice: printable(advice) };
  });
}

export async function noteImageVolumes(api: Api, stack: string, { err }: Context): Promise<void> {
  for (const advice of new Set((await imageVolumes(api, stack)).map((one) => one.advice)))
    err.write(`Warning: ${advice}\n`);
}

/** Asks before a deployment changes a service that has files in such a volume. */
export async function confirmImageVolumes(
  api: Api,
  { stack, services }: Prepared,
  context: Context,
): Promise<void> {
  const changed = services.flatMap(({ service, changes }) =>
    service && changes.length > 0 ? service.ID : [],
  );
  if (changed.length === 0) return;
  const lost = (await imageVolumes(api, stack.name)).filter(
    ({ serviceId, hasData }) => hasData && changed.includes(serviceId),
  );
  if (lost.length === 0) return;
  for (const advice of new Set(lost.map((one) => one.advice)))
    context.err.write(`Warning: ${advice}\n`);
  context.err.write("A new task starts without the files that are there now: save them first.\n");
  if (!(await confirm("Deploy anyway?", "--yes", context))) throw cancelled("nothing was deployed");
}
