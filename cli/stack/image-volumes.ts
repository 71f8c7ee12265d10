import { send, type Api } from "../../client/api.ts";
import { listTasks } from "../../client/calls/tasks.ts";
import { stackFilters } from "../../client/stack/stack-objects.ts";
import { cancelled } from "../../lib/abort.ts";
import { confirm } from "../confirm.ts";
import type { Context } from "../context.ts";
import { printable } from "../render/printable.ts";
import { imageVolumesOf, type ImageVolumes } from "../../compose/image-volumes.ts";

const NOTHING: ImageVolumes = { risky: [], notes: [] };

async function imageVolumes(api: Api, stack: string): Promise<ImageVolumes> {
  const tasks = await listTasks(api, { ...stackFilters(stack), "desired-state": ["running"] });
  if (!tasks.some(({ Status }) => Status.State === "running")) return NOTHING;
  const { Volumes } = await send(api, "GET /skep/v1/volumes");
  const services = await send(api, "GET /services", { query: { filters: stackFilters(stack) } });
  return imageVolumesOf(services, tasks, Volumes);
}

function warn(texts: readonly string[], { err }: Context): void {
  for (const advice of new Set(texts)) err.write(`Warning: ${printable(advice)}\n`);
}

/**
 * Prints notes about the volumes that images declare. They are only advice, so an error here never fails a deployment.
 * @param known the notes that held before the deployment, which are left out
 */
export async function noteImageVolumes(
  api: Api,
  stack: string,
  known: readonly string[],
  context: Context,
): Promise<void> {
  const { risky, notes } = await imageVolumes(api, stack).catch(() => NOTHING);
  for (const note of notes.filter((one) => !known.includes(one)))
    context.err.write(`Note: ${printable(note)}\n`);
  warn(
    risky.map(({ advice }) => advice),
    context,
  );
}

/** Asks before a deployment changes a service with files in an anonymous volume. */
export async function confirmLostFiles(
  lost: readonly string[],
  { yes }: { readonly yes?: boolean },
  context: Context,
): Promise<void> {
  if (lost.length === 0) return;
  warn(lost, context);
  context.err.write("A new task starts without the files that are there now: save them first.\n");
  if (!yes && !(await confirm("Deploy anyway?", "--yes", context)))
    throw cancelled("nothing was deployed");
}
