/** Which transactions are written although the leader's disk is nearly full. */
import { endsTasks } from "../../model/intent.ts";
import { isStoppedOrAtZero } from "../../model/scale.ts";
import { ChangeKind, type Service } from "../../proto/generated.ts";
import type { Change, StoreEvent, StoreView } from "./tables.ts";

/**
 * For this long after a service was removed or scaled to 0, all of the manager's own writes are urgent, because
 * controllers stop its tasks in the same transactions as their other plans.
 */
export const WIND_DOWN_MS = 60_000;

/** Whether the change stops the service, scales it to 0, or records or advances its stored stop or removal. */
function endsItsTasks(service: Service, old: Service): boolean {
  const { intent } = service;
  if (intent && (intent.id !== old.intent?.id || intent.phase !== old.intent.phase))
    return endsTasks(intent);
  return isStoppedOrAtZero(service) && !isStoppedOrAtZero(old);
}

/** Whether the event is the removal of a service, or ends its tasks. */
export function endsService(event: StoreEvent): boolean {
  if (event.kind !== "service") return false;
  if (event.change === ChangeKind.REMOVE) return true;
  return event.old !== undefined && endsItsTasks(event.object, event.old);
}

/** Whether a change may free disk space: it removes an object, or scales a service to 0. */
function freesSpace(change: Change, view: StoreView): boolean {
  if (change.action === "remove") return true;
  if (change.kind !== "service" || change.action !== "update") return false;
  const stored = view.service.get(change.object.id);
  return stored !== undefined && endsItsTasks(change.object, stored);
}

/**
 * Whether a transaction may free disk space. Writes that only accompany a removal are ignored: the stack's record, and
 * the site and cluster records that `left-behind.ts` updates when a service is removed.
 */
export function windsDown(changes: readonly Change[], view: StoreView): boolean {
  const removesService = changes.some((one) => one.kind === "service" && one.action === "remove");
  const accompanying = removesService ? ["stack", "siteCertificate", "cluster"] : ["stack"];
  const others = changes.filter(({ kind }) => !accompanying.includes(kind));
  return others.length > 0 && others.every((change) => freesSpace(change, view));
}

/**
 * Whether a change by the manager only records the status of existing nodes and tasks. A node cannot register without
 * such changes, and they cease while no task is created.
 */
export function keepsTrack({ kind, action }: Change): boolean {
  return action === "remove" || (action === "update" && (kind === "node" || kind === "task"));
}
