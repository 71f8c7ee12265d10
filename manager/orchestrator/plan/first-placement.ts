/**
 * Delays the first placement of a new service until the facts that decide its node are known: which nodes have its bind
 * sources, and where the services run that it has to share a node with (its linked services).
 */
import { createdPaths, STACK_LABEL } from "../../../contract/api/labels.ts";
import { reportedPathsOf, owesReport } from "../../../model/data/bind-sources.ts";
import { nodeOfService } from "../../../model/data/first-node.ts";
import { hasOneNode, linkedServices, machineGroupOf } from "../../../model/data/linked-services.ts";
import { isSilent } from "../../../model/task-state.ts";
import { storageOf } from "../../../model/data/task-storage.ts";
import type { Service } from "../../../proto/generated.ts";
import type { StoreView } from "../../store/tables.ts";
import type { ServiceContext } from "./service-context.ts";

/** How long a service waits for the nodes' reports on new bind sources. */
const REPORTS_WAIT_MS = 3_000;

/** A stack counts as fully deployed when none of its services was created for this long. */
const STACK_QUIET_MS = 1_000;

/** How long a new service waits for the rest of its stack, and for a linked service to get a node. */
const LINKS_WAIT_MS = 10_000;

/** How often a waiting service is planned again. Polling is needed because the awaited facts raise no event for it. */
export const PLACEMENT_CHECK_MS = 50;

/** Whether planning the service has to wait, because the facts that decide where its tasks go are about to arrive. */
export function awaitsPlacementFacts(ctx: ServiceContext, view: StoreView): boolean {
  if (view.node.size > 1) return awaitsReports(ctx, view) || awaitsLinked(ctx, view);
  return createdPaths(ctx.service.spec?.annotations?.labels).length > 0 && awaitsReports(ctx, view);
}

/**
 * Whether a reachable node has yet to report which of the service's bind sources it has. Without this wait, all
 * replicas would go to the node that answers first.
 */
function awaitsReports({ service, now, timeline }: ServiceContext, view: StoreView): boolean {
  // If an update has begun, the service has waited for the reports already.
  if (service.updateStatus) return false;
  if (now >= timeline.at(service.meta?.updatedAtMs ?? 0) + REPORTS_WAIT_MS) return false;
  const paths = reportedPathsOf(service);
  if (paths.length === 0) return false;
  for (const node of view.node.all()) if (!isSilent(node) && owesReport(node, paths)) return true;
  return false;
}

/**
 * Whether the service waits for a linked service. Of new linked services, the oldest is placed first, on a node that
 * suits them all, and the others follow it there.
 */
function awaitsLinked(ctx: ServiceContext, view: StoreView): boolean {
  const { service, now, timeline } = ctx;
  const ageOf = ({ meta }: Service): number => now - timeline.at(meta?.createdAtMs ?? 0);
  const isNew = (one: Service): boolean => ageOf(one) < LINKS_WAIT_MS && !one.spec?.schedule;
  if (!isNew(service) || view.task.by("service", service.id).size > 0) return false;
  if (!hasOneNode(service, ctx.volumes)) return false;
  const linked = linkedServices(service, ctx.volumes);
  if (linked.some((other) => nodeOfService(ctx, other))) return false;
  const isOlder = (other: Service): boolean =>
    ageOf(other) === ageOf(service) ? other.id < service.id : ageOf(other) > ageOf(service);
  if (linked.some((other) => isNew(other) && isOlder(other))) return true;
  // The services of a stack are created one by one. A later one may share data with two earlier ones, which then have
  // to run on one node.
  const stackOf = ({ spec }: Service): string | undefined => spec?.annotations?.labels[STACK_LABEL];
  const isLinkable = storageOf(service.spec?.task).kind === "node" || machineGroupOf(service);
  if (!stackOf(service) || !isLinkable) return false;
  for (const other of view.service.all())
    if (stackOf(other) === stackOf(service) && ageOf(other) < STACK_QUIET_MS) return true;
  return false;
}
