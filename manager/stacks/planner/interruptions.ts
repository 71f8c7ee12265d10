/** What a deployment in Compose mode does about the gap between a task that stops first and its successor. */
import type { ServiceSpec } from "../../../contract/api/service-types.ts";
import { ORDER_FIELDS } from "../../../contract/api/stack-record-types.ts";
import type { Stack } from "../../../compose/load.ts";
import { wantsNoTasks } from "../../../contract/views/stopped.ts";
import { isTold } from "./notes.ts";
import { neededBy } from "../../../contract/views/dependencies.ts";
import type { Facts, RunningTask } from "./facts.ts";
import { hasSecondWriter, hasSiteAndData, withOrder } from "./update-order.ts";
import type { PreparedService } from "./prepared.ts";
import { startsFirst } from "../../../contract/views/mode.ts";
import { interruptionNote, hasClients, seemsToStartFirst } from "../../../compose/interruption.ts";
import type { StackSnapshot } from "../../../contract/stack-changes.ts";
import { taskSpecs } from "./deployed.ts";

/** The stack's running tasks; none unless an order or a note may depend on them. */
export function runningTasks(snapshot: StackSnapshot, { compose }: Stack): readonly RunningTask[] {
  if (!compose || !snapshot.Services.some(({ Spec }) => hasSiteAndData(Spec) || Spec.Mode?.Global))
    return [];
  return taskSpecs(
    snapshot,
    ({ DesiredState, Status }) => DesiredState === "running" && Status.State === "running",
  );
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
    const note = seemsToStartFirst(spec)
      ? undefined
      : interruptionNote(spec, count, [], needed.has(name));
    const isInterrupted = replacesTasks && service && !wantsNoTasks(service.Spec);
    return note && (isInterrupted || isTold(note, told)) ? note : [];
  });
}
