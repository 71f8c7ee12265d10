import { isSwarmError } from "../../lib/errors.ts";
import { send, type Api, type Filters } from "../../client/api.ts";
import { NO_NAMES, readNames } from "../../client/calls/names.ts";
import { readNode } from "../../client/calls/nodes.ts";
import { listServices, readService } from "../../client/calls/services.ts";
import type { ReplicaWait, Service } from "../../contract/api/service-types.ts";
import type { Task } from "../../contract/api/types.ts";
import type { SwarmCommand } from "../command.ts";
import type { Context } from "../context.ts";
import { addListFlags, groupFilters, type ListFlags } from "../flags/list.ts";
import { boolFlag } from "../flags/option.ts";
import { isWanted } from "../../contract/views/swarm.ts";
import {
  leftDirectoriesText,
  leftVolumesText,
  volumesLeftOn,
} from "../../contract/views/volumes.ts";
import { WAITS_FOR_LABEL } from "../../contract/api/labels.ts";
import { printable } from "../render/printable.ts";
import { isTableFormat, renderListing } from "../render/listing.ts";
import { TASK_LISTING, taskName, taskRows, withContainerRows } from "../render/task-rows.ts";
import { releaseText } from "../../contract/views/rollout.ts";
import { QuietExit } from "../exit.ts";

export interface TaskListFlags extends ListFlags {
  /** False for `--no-resolve`. */
  readonly resolve?: boolean;
  /** False for `--no-trunc`. */
  readonly trunc?: boolean;
}

export function addTaskListFlags(command: SwarmCommand): SwarmCommand {
  return addListFlags(command.readOnly(), "Only display task IDs")
    .addOption(boolFlag("no-resolve", "Do not map IDs to Names"))
    .addOption(boolFlag("no-trunc", "Do not truncate output"));
}

export async function printTasks(
  api: Api,
  tasks: readonly Task[],
  flags: TaskListFlags,
  context: Context,
): Promise<void> {
  const isPlain = flags.resolve === false || flags.quiet === true;
  const names = isPlain ? { ...NO_NAMES, down: new Set<string>() } : await readNames(api, tasks);
  // Other formats are read by programs, which expect one entry for each task, with Docker's states.
  const isDefault = !flags.quiet && !flags.format && (flags.output ?? "wide") === "wide";
  const rows = taskRows(tasks, {
    ...names,
    ...(!isDefault && { stopped: undefined }),
    noTrunc: flags.trunc === false || flags.quiet === true,
    isTable: isTableFormat(flags.format),
    now: context.clock.now(),
  });
  const shown = isDefault
    ? rows.flatMap((row) => withContainerRows(row, flags.trunc === false))
    : rows;
  context.out.write(renderListing(TASK_LISTING, shown, flags));
  if (flags.quiet || flags.format) return;
  // Printed to standard error, so that the table matches Docker's.
  const replicaWaits = await readWaits(api, tasks, names.down);
  for (const task of tasks) {
    const left = volumesLeftOn(task);
    const wait = replicaWaits.find(({ TaskID }) => TaskID === task.ID);
    const waits = isWanted(task) ? task.Labels?.[WAITS_FOR_LABEL] : undefined;
    const notes = [
      left && leftVolumesText(left),
      leftDirectoriesText(task),
      wait
        ? `it waits for ${wait.Reason}. Next: ${wait.Next}`
        : waits && `it waits because ${waits}`,
    ];
    for (const note of notes)
      if (note) context.err.write(`${taskName(task, names)}: ${printable(note)}\n`);
  }
}

/**
 * The replicas that wait because of their data. Only the services are read that have a task in `tasks` that may wait:
 * one without a node, on a node that is down, or labelled as waiting.
 */
async function readWaits(
  api: Api,
  tasks: readonly Task[],
  down: ReadonlySet<string>,
): Promise<readonly ReplicaWait[]> {
  const mayWait = (task: Task): boolean =>
    isWanted(task) &&
    (!task.NodeID || down.has(task.NodeID) || Boolean(task.Labels?.[WAITS_FOR_LABEL]));
  const id = [...new Set(tasks.filter(mayWait).flatMap(({ ServiceID }) => ServiceID || []))];
  const services = id.length > 0 ? await listServices(api, { id }, true) : [];
  return services.flatMap(({ ServiceStatus }) => ServiceStatus?.Waits ?? []);
}

/** The tasks that pass `--filter`, among those of the given services and nodes (ids). */
export async function findTasks(
  api: Api,
  { filter }: TaskListFlags,
  among: { readonly service?: readonly string[]; readonly node?: readonly string[] },
): Promise<readonly Task[]> {
  // The values of one filter are ORed, so the API cannot intersect the user's `service` or `node` filter with `among`.
  // The result is therefore filtered again below.
  const filters = { ...among, ...(await resolveSelf(api, groupFilters(filter))) };
  const query = { filters };
  const tasks = await send(api, "GET /tasks", { query });
  return tasks.filter(
    ({ ServiceID = "", NodeID = "" }) =>
      (among.service?.includes(ServiceID) ?? true) && (among.node?.includes(NodeID) ?? true),
  );
}

/** Prints the tasks of the named services, or of the whole swarm without names. */
export async function listTasks(
  names: readonly string[],
  flags: TaskListFlags,
  api: Api,
  context: Context,
): Promise<void> {
  const { services, missing } = await findServices(api, names);
  const ids = services.map(({ ID }) => ID);
  if (ids.length > 0 || names.length === 0) {
    const tasks = await findTasks(api, flags, names.length === 0 ? {} : { service: ids });
    await printTasks(api, tasks, flags, context);
    if (!flags.quiet && !flags.format) printReleases(services, context);
  }
  for (const text of missing) context.err.write(`swarm: ${text}\n`);
  if (missing.length > 0) throw new QuietExit(1);
}

/**
 * Prints the progress of rollouts that have steps, gates or unmet dependencies. It goes to standard error, so that the
 * table matches Docker's.
 */
function printReleases(services: readonly Service[], context: Context): void {
  for (const service of services) {
    const text = releaseText(service);
    if (text !== undefined) context.err.write(`${service.Spec.Name ?? service.ID}: ${text}\n`);
  }
}

async function findServices(
  api: Api,
  names: readonly string[],
): Promise<{ readonly services: readonly Service[]; readonly missing: readonly string[] }> {
  const services: Service[] = [];
  const missing: string[] = [];
  for (const name of names) {
    try {
      services.push(await readService(api, name));
    } catch (error) {
      if (!isSwarmError(error, "not-found")) throw error;
      missing.push(error.message);
    }
  }
  return { services, missing };
}

/** Replaces `self` in `--filter node=self`, which the server does not know. */
async function resolveSelf(
  api: Api,
  filters: Filters,
): Promise<Readonly<Record<string, readonly string[]>>> {
  if (!filters["node"]?.includes("self")) return filters;
  const self = await readNode(api, "self");
  return {
    ...filters,
    node: filters["node"].map((name) => (name === "self" ? self.ID : name)),
  };
}
