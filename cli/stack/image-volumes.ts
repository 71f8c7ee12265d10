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
  const { Volumes, SkippedNodes } = await send(api, "GET /skep/v1/volumes");
  const services = await send(api, "GET /services", { query: { filters: stackFilters(stack) } });
  const mounted = Volumes.filter(({ Mount }) => Mount);
  return tasks.flatMap(({ ID, NodeID, ServiceID: serviceId = "" }) => {
    const name = services.find((one) => one.ID === serviceId)?.Spec.Name;
    const skipped = SkippedNodes.find((one) => one.NodeID === NodeID && !one.IsOlder);
    if (skipped) {
      const advice = `${name} may have a volume that ends with its task, but ${skipped.Reason}`;
      return { serviceId, hasData: true, advice };
    }
    return mounted
      .filter(({ Mount }) => Mount?.TaskID === ID)
      .map(({ Mount, IsEmpty }) => {
        const advice = `the image of ${name} declares a volume at ${Mount?.Target}, which ends with its task. To keep such data, add that path to the service's volumes`;
        return { serviceId, hasData: !IsEmpty, advice };
      });
  });
}

function warn(volumes: readonly ImageVolume[], { err }: Context): void {
  for (const advice of new Set(volumes.map((one) => one.advice)))
    err.write(`Warning: ${printable(advice)}\n`);
}

/** Only advice, so it never fails a deployment that has succeeded. */
export async function noteImageVolumes(api: Api, stack: string, context: Context): Promise<void> {
  warn(await imageVolumes(api, stack).catch(() => []), context);
}

/** Asks before a deployment changes a service that has files in such a volume. */
export async function confirmImageVolumes(
  api: Api,
  { stack, services }: Prepared,
  { yes }: { readonly yes?: boolean },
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
  warn(lost, context);
  context.err.write("A new task starts without the files that are there now: save them first.\n");
  if (!yes && !(await confirm("Deploy anyway?", "--yes", context)))
    throw cancelled("nothing was deployed");
}
