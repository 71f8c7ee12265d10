/** What a deployment in Compose mode does about the gap between a task that stops first and its successor. */
import type { ServiceSpec } from "../../../contract/api/service-types.ts";
import { ORDER_FIELDS } from "../../../contract/api/stack-record-types.ts";
import { databasesIn } from "../../../contract/database.ts";
import type { Api } from "../../../client/api.ts";
import { listTasks } from "../../../client/calls/tasks.ts";
import { claimsNode } from "../../../compose/compose-mode.ts";
import type { Stack } from "../../../compose/load.ts";
import { wantsNoTasks } from "../../../contract/views/stopped.ts";
import { isTold } from "./notes.ts";
import { neededBy } from "../../../contract/views/dependencies.ts";
import type { Facts, RunningTask } from "./facts.ts";
import { sitesIn } from "./settings.ts";
import { writesOf } from "../../../contract/views/storage.ts";
import { hasSecondWriter, hasSiteAndData, startsFirst, withOrder } from "./update-order.ts";
import type { PreparedService } from "./prepared.ts";
import type { StackObjects } from "../../../client/stack/stack-objects.ts";

/** The stack's running tasks; none unless an order or a note may depend on them. */
export async function readRunning(
  api: Api,
  { services }: StackObjects,
  { compose }: Stack,
): Promise<readonly RunningTask[]> {
  if (!compose || !services.some(({ Spec }) => hasSiteAndData(Spec) || Spec.Mode?.Global))
    return [];
  const specs = new Map(services.map(({ ID, Spec }) => [ID, Spec]));
  const tasks = await listTasks(api, { service: [...specs.keys()], "desired-state": ["running"] });
  return tasks.flatMap(({ ServiceID = "", NodeID: nodeId = "", Spec: TaskTemplate, Status }) => {
    const spec = specs.get(ServiceID);
    return spec && Status.State === "running" ? { nodeId, spec: { ...spec, TaskTemplate } } : [];
  });
}

/**
 * The inferred order of a site with data follows its running tasks, so it is no reason to write the service: a deployment of
 * unchanged files would change something whenever a task is down. It comes with the next change. But `start-first` ends at once
 * if the files no longer have its reason.
 */
export function withDeployedOrder(
  one: PreparedService,
  wanted: readonly ServiceSpec[],
  facts: Pick<Facts, "loaded" | "live" | "services">,
): PreparedService {
  const { name, spec, service, changes } = one;
  const isOnlyChange = changes.length === 1 && changes[0]?.Field === ORDER_FIELDS.update;
  const isInferred = facts.loaded.inferred?.get(name)?.includes(ORDER_FIELDS.update);
  if (!isOnlyChange || !isInferred || !hasSiteAndData(spec)) return one;
  const { Inferred = [] } = facts.services.find(({ Name }) => Name === name) ?? {};
  const keepsReason =
    Inferred.includes(ORDER_FIELDS.update) && hasSecondWriter(spec, wanted, facts);
  if (!startsFirst(spec) && !keepsReason) return one;
  const order = service?.Spec.UpdateConfig?.Order ?? "stop-first";
  return { ...one, spec: withOrder(spec, order), changes: [] };
}

function remedyFor(spec: ServiceSpec, imagePaths: readonly string[]): string {
  if (databasesIn(spec).length > 0) return "A database needs that.";
  if (claimsNode(spec)) return "Two containers cannot share its host ports, devices or network.";
  const setting = "set order: start-first under its deploy.update_config";
  const may = "at once, as with uploads but never with a database's files";
  if (imagePaths.length > 0)
    return `Its image declares a volume at ${imagePaths.join(", ")}. If two of its containers may write there ${may}, name the path under volumes and ${setting}.`;
  return writesOf(spec).length > 0
    ? `If two of its containers may write to its data ${may}, ${setting}.`
    : `If two of its containers may run at once, ${setting}.`;
}

const hasClients = (spec: ServiceSpec): boolean =>
  (spec.EndpointSpec?.Ports ?? []).length > 0 || sitesIn(spec).length > 0;

/**
 * What to say about a service that stops first; undefined unless that leaves the clients of a site or a published port without a task.
 * @param runningCount its tasks, which the spec of a global service does not tell
 * @param imagePaths the volumes of its image, if they are the reason
 * @param isNeeded whether a service with such clients depends on it
 */
export function interruptionNote(
  spec: ServiceSpec,
  runningCount: number,
  imagePaths: readonly string[] = [],
  isNeeded = false,
): string | undefined {
  const { Name, Mode, UpdateConfig, EndpointSpec } = spec;
  const ports = EndpointSpec?.Ports ?? [];
  if (!hasClients(spec) && !isNeeded) return undefined;
  const replicas = Mode?.Replicated ? (Mode.Replicated.Replicas ?? 1) : 0;
  const count = Mode?.Global ? runningCount : replicas;
  // No other task answers at a port in host mode.
  const isCovered =
    count > (UpdateConfig?.Parallelism || Infinity) &&
    ports.every(({ PublishMode }) => PublishMode !== "host");
  if (count === 0 || isCovered) return undefined;
  const direct = ports.length > 0 ? "its ports refuse connections" : "requests to its site wait";
  const effect = hasClients(spec) ? direct : "the services that depend on it cannot reach it";
  return `Service ${Name} stops first in a release, so ${effect} until the new container is ready. ${remedyFor(spec, imagePaths)}`;
}

/** The notes of the services that this deployment interrupts. Those that were `told` stay while they are true, so that each is said once. */
export function interruptionNotes(
  services: readonly PreparedService[],
  live: readonly ServiceSpec[],
  running: readonly RunningTask[],
  told: readonly string[],
): readonly string[] {
  const all = [...live, ...services.map(({ spec }) => spec)];
  const needed = new Set(all.filter(hasClients).flatMap(neededBy));
  // A site often names only its migration, which names the database.
  for (const name of needed)
    for (const other of all.filter(({ Name }) => Name === name).flatMap(neededBy))
      needed.add(other);
  return services.flatMap(({ name, spec, service, replacesTasks }) => {
    const count = running.filter((task) => task.spec.Name === name).length;
    const note = startsFirst(spec)
      ? undefined
      : interruptionNote(spec, count, [], needed.has(name));
    const isInterrupted = replacesTasks && service && !wantsNoTasks(service.Spec);
    return note && (isInterrupted || isTold(note, told)) ? note : [];
  });
}
