/**
 * Handles the downtime of `stop-first` updates in Compose mode: when an update order that the planner has inferred is
 * written, and which interruptions are reported.
 */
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
 * Keeps the deployed update order if the inferred order is the service's only change. The inference depends on running
 * tasks, so unchanged files would otherwise cause an update whenever a task is down. The exception is `start-first`,
 * which ends at once if the files no longer justify it.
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

/**
 * The notes about services that this deployment interrupts. Notes that were already shown (`told`) are returned while
 * they hold, so that they stay recorded and are shown only once.
 */
export function interruptionNotes(
  services: readonly PreparedService[],
  live: readonly ServiceSpec[],
  running: readonly RunningTask[],
  told: readonly string[],
): readonly string[] {
  const all = [...live, ...services.map(({ spec }) => spec)];
  const needed = new Set(all.filter(hasClients).flatMap(neededBy));
  // Dependencies count transitively: a web service often depends only on its migration, which depends on the database.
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
