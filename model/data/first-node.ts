/**
 * Chooses the node for a replica that has no data of its own yet: that of the services it shares data with, or the one
 * where its volume or directory already exists.
 */
import { BindSourceState, type Node, type Service, type Task } from "../../proto/generated.ts";
import { nodeFits } from "../constraint.ts";
import { missingDevices } from "../devices.ts";
import { newestOf } from "../newest-task.ts";
import { isOnNode, isSchedulable, isWanted } from "../task-state.ts";
import { reportOn, storageAt } from "./bind-sources.ts";
import { isOutdated } from "./copy-state.ts";
import { hasOneNode, hasOneTask, linkedServices, mayBeLinked } from "./linked-services.ts";
import { storageOf } from "./task-storage.ts";
import type { VolumeLookup } from "./volume-copies.ts";
import { replicaOf, volumeRuntime } from "./volume-mounts.ts";
import { waitsFor, type DataContext } from "./volume-policy.ts";
import { hasStarted } from "./volume-use.ts";

/** A {@link DataContext} with the records of volumes, and the tasks of other services. */
export interface PlacementContext extends DataContext {
  readonly volumes: VolumeLookup;
  readonly tasksOf: (serviceId: string) => Iterable<Task>;
}

/** The node on which a single-node service runs, is about to run, or ran last. */
export function nodeOfService(
  { tasksOf, node }: PlacementContext,
  { id }: Service,
): Node | undefined {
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
    const node = nodeOfService(ctx, other);
    if (node && suits(ctx, node) && isSchedulable(node)) return node;
  }
  // A volume may exist before its service, as after `docker compose down`. `up SERVICE` also creates an empty one, to fix
  // the node.
  for (const member of [service, ...linked])
    for (const name of storageOf(member.spec?.task).volumes) {
      const copies = volumes.copies({ runtime: volumeRuntime(member.spec?.task), name });
      const [only, other] = copies.filter((copy) => copy.isPresent && !isOutdated(copy));
      const node = only && !other ? ctx.node(only.nodeId) : undefined;
      if (node && suits(ctx, node) && isSchedulable(node)) return node;
    }
  // A project's directory is often copied to all nodes. If its data directory has files on only one node, use that node.
  for (const member of [service, ...linked])
    for (const path of storageAt(replicaOf(member, 1), volumes).directories) {
      const [only, other] = [...volumes.nodesWith(path)].filter(
        (node) => reportOn(node, path)?.state === BindSourceState.FILLED && suits(ctx, node),
      );
      if (only && !other && waitsFor(ctx, only)) return only;
    }
  return undefined;
}
