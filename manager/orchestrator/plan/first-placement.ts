/** Where a replica goes that has no data of its own yet: to the services that it is linked with, or to its filled directory. */
import { createdPaths, STACK_LABEL } from "../../../contract/api/labels.ts";
import { bindSourcesOf, reportOn, storageAt } from "../../../model/data/bind-sources.ts";
import { nodeFits } from "../../../model/constraint.ts";
import { missingDevices } from "../../../model/devices.ts";
import {
  hasOneNode,
  hasOneTask,
  linkedServices,
  machineGroupOf,
  mayBeLinked,
} from "../../../model/data/linked-services.ts";
import { newestOf } from "../../../model/newest-task.ts";
import { isOnNode, isSchedulable, isSilent, isWanted } from "../../../model/task-state.ts";
import { storageOf } from "../../../model/data/task-storage.ts";
import { waitsFor, type DataContext } from "../../../model/data/volume-binding.ts";
import { isOutdated, volumeKey, type VolumeLookup } from "../../../model/data/volume-copies.ts";
import { replicaOf, volumeRuntime } from "../../../model/data/volume-mounts.ts";
import { hasStarted } from "../../../model/data/volume-use.ts";
import type { Timeline } from "../../../lib/timeline.ts";
import { BindSourceState, type Node, type Service, type Task } from "../../../proto/generated.ts";
import type { StoreView } from "../../store/tables.ts";

/** How long a service waits for the nodes' reports on new bind sources. */
const REPORTS_WAIT_MS = 3_000;

/** A stack counts as deployed when none of its services was created for this long. */
const STACK_QUIET_MS = 1_000;

/** How long a new service waits for the rest of its stack, and for a linked service to get a node. */
const LINKS_WAIT_MS = 10_000;

/** How often a waiting service is checked. What it waits for does not mark it. */
export const PLACEMENT_CHECK_MS = 50;

/** A {@link DataContext} with the records of volumes, and the tasks of other services. */
export interface PlacementContext extends DataContext {
  readonly now: number;
  /** Stored times must be compared with `now` through this timeline. */
  readonly timeline: Timeline;
  readonly volumes: VolumeLookup;
  readonly tasksOf: (serviceId: string) => Iterable<Task>;
}

/** The node on which a service with one node runs, is about to, or ran last. */
function nodeOf({ tasksOf, node }: PlacementContext, { id }: Service): Node | undefined {
  const isTelling = (task: Task): boolean => hasStarted(task) || (isWanted(task) && isOnNode(task));
  return node(newestOf([...tasksOf(id)], isTelling)?.nodeId ?? "");
}

function suits({ service }: PlacementContext, node: Node): boolean {
  const { task = null } = service.spec ?? {};
  return (
    nodeFits(node, task?.placement?.constraints ?? []) && missingDevices(task, node).length === 0
  );
}

/** The node for a task whose service has no data of its own yet; undefined if any will do. */
export function firstNodeOf(ctx: PlacementContext): Node | undefined {
  const { service, volumes } = ctx;
  const { task = null } = service.spec ?? {};
  if (task?.placement?.scheduler || !mayBeLinked(task) || !hasOneNode(service, volumes))
    return undefined;
  const linked = linkedServices(service, volumes);
  for (const other of hasOneTask(service) ? linked : [service, ...linked]) {
    const node = nodeOf(ctx, other);
    if (node && suits(ctx, node) && isSchedulable(node)) return node;
  }
  // Volumes may be older than their services, as after `docker compose down`. `up SERVICE` creates an empty one to choose the node.
  for (const member of [service, ...linked])
    for (const name of storageOf(member.spec?.task).volumes) {
      const key = volumeKey({ runtime: volumeRuntime(member.spec?.task), name });
      const [only, other] = [...volumes.copies(key)].filter(
        (copy) => copy.isPresent && !isOutdated(copy),
      );
      const node = only && !other ? ctx.node(only.nodeId) : undefined;
      if (node && suits(ctx, node) && isSchedulable(node)) return node;
    }
  // A project's folder is often copied to all nodes. If its data directory has files on only one, they are the data.
  for (const member of [service, ...linked])
    for (const path of storageAt(replicaOf(member, 1), volumes).directories) {
      const [only, other] = [...volumes.nodesWith(path)].filter(
        (node) => reportOn(node, path)?.state === BindSourceState.FILLED && suits(ctx, node),
      );
      if (only && !other && waitsFor(ctx, only)) return only;
    }
  return undefined;
}

/** Whether the service is not planned yet, because the facts that decide where its tasks go are about to arrive. */
export function awaitsPlacementFacts(ctx: PlacementContext, view: StoreView): boolean {
  if (view.node.size > 1) return awaitsReports(ctx, view) || awaitsLinked(ctx, view);
  return createdPaths(ctx.service.spec?.annotations?.labels).length > 0 && awaitsReports(ctx, view);
}

/** If the first answer decided, all replicas would go to the quickest node. */
function awaitsReports({ service, now, timeline }: PlacementContext, view: StoreView): boolean {
  // An update that has begun has waited already.
  if (service.updateStatus) return false;
  if (now >= timeline.at(service.meta?.updatedAtMs ?? 0) + REPORTS_WAIT_MS) return false;
  const paths = bindSourcesOf(service);
  if (paths.length === 0) return false;
  for (const node of view.node.all())
    if (node.description?.binds && !isSilent(node) && paths.some((path) => !reportOn(node, path)))
      return true;
  return false;
}

/** Of new services that are linked, the oldest is placed first, on a node that suits them all. The others follow it. */
function awaitsLinked(ctx: PlacementContext, view: StoreView): boolean {
  const { service, now, timeline } = ctx;
  const ageOf = ({ meta }: Service): number => now - timeline.at(meta?.createdAtMs ?? 0);
  const isNew = (one: Service): boolean => ageOf(one) < LINKS_WAIT_MS && !one.spec?.schedule;
  if (!isNew(service) || view.task.by("service", service.id).size > 0) return false;
  if (!hasOneNode(service, ctx.volumes)) return false;
  const linked = linkedServices(service, ctx.volumes);
  if (linked.some((other) => nodeOf(ctx, other))) return false;
  const isOlder = (other: Service): boolean =>
    ageOf(other) === ageOf(service) ? other.id < service.id : ageOf(other) > ageOf(service);
  if (linked.some((other) => isNew(other) && isOlder(other))) return true;
  // The services of a stack are created one by one, and a later one may link two earlier ones.
  const stackOf = ({ spec }: Service): string | undefined => spec?.annotations?.labels[STACK_LABEL];
  const isLinkable = storageOf(service.spec?.task).kind === "node" || machineGroupOf(service);
  if (!stackOf(service) || !isLinkable) return false;
  for (const other of view.service.all())
    if (stackOf(other) === stackOf(service) && ageOf(other) < STACK_QUIET_MS) return true;
  return false;
}
