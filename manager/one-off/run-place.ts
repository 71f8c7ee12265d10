/**
 * Chooses the node for a one-off run with its own spec (`swarm compose run`), so that the run and its service use the
 * same data, whichever of them starts first.
 */
import { STACK_LABEL } from "../../contract/api/labels.ts";
import { failedPrecondition } from "../../lib/errors.ts";
import { bindSourcesOf, parentsOf } from "../../model/data/bind-sources.ts";
import { nodeFits } from "../../model/constraint.ts";
import { containersOf } from "../../model/containers.ts";
import { claimedAhead, holdsData, isOutdated } from "../../model/data/copy-state.ts";
import { linkedServices } from "../../model/data/linked-services.ts";
import { newestOf } from "../../model/newest-task.ts";
import { labelOf, nameOf } from "../../model/owner.ts";
import { recordedNodeAt } from "../../model/data/slot-directories.ts";
import { hostnameOf, isLost, isOnNode, isSchedulable, isWanted } from "../../model/task-state.ts";
import { isSharedCopy, storageOf } from "../../model/data/task-storage.ts";
import { isUsedBy, replicaOfTask } from "../../model/data/volume-copies.ts";
import { replicaOf, volumesOf } from "../../model/data/volume-mounts.ts";
import { hasStarted } from "../../model/data/volume-use.ts";
import type { LeftVolumes, Service, Task } from "../../proto/generated.ts";
import type { StoreView } from "../store/tables.ts";
import type { Transaction } from "../store/transaction.ts";
import { dataOf, volumeLookupOf } from "../store/volume-lookup.ts";
import { CopyDraft } from "../volumes/records/copy-draft.ts";

/** The slot whose data a run gets. The tasks of a global service have none. */
export function firstSlotOf({ spec }: Service): number {
  return spec?.mode === "global" || spec?.mode === "globalJob" ? 0 : 1;
}

/** The node on which the service's first replica runs, is about to, or ran last. */
export function homeOf(service: Service, view: StoreView): string | undefined {
  const tasks = [...view.task.by("service", service.id)].filter(
    ({ slot }) => slot === firstSlotOf(service),
  );
  const isPlaced = (task: Task): boolean => isWanted(task) && isOnNode(task);
  return (newestOf(tasks, isPlaced) ?? newestOf(tasks, hasStarted))?.nodeId;
}

/**
 * The nodes with data of the first replica. A node's volume that is recorded as that replica's counts even while it is
 * empty.
 */
function dataNodesOf(service: Service, view: StoreView): readonly string[] {
  const { volumes } = dataOf(view, service, firstSlotOf(service));
  const copies = volumes.flatMap(({ own, found }) => own ?? found.filter(holdsData));
  const local = copies.filter((copy) => !isSharedCopy(copy, service.spec?.task));
  return [...new Set(local.map(({ nodeId }) => nodeId))];
}

/**
 * The node on which other services have written to a directory that the service mounts, to a directory inside it, or to
 * one above it.
 */
function sharedDirectoryOf(service: Service, view: StoreView): LeftVolumes | undefined {
  const mounted = service.spec?.task?.placement?.sharedDirectories ? [] : bindSourcesOf(service);
  const volumes = volumeLookupOf(view);
  const paths = [
    ...mounted,
    ...mounted.flatMap(parentsOf),
    ...mounted.flatMap(volumes.directoriesIn),
  ];
  return recordedNodeAt(service, volumes, paths);
}

/**
 * Throws unless the node with the directory's data takes tasks. On any other node, the command would succeed in an
 * empty or outdated directory.
 */
function mustBeAvailable(
  { nodeId, hostname }: LeftVolumes,
  service: Service,
  view: StoreView,
): string {
  const node = view.node.get(nodeId);
  if (node && isSchedulable(node)) return nodeId;
  throw failedPrecondition(
    `a directory of ${nameOf(service)} has its data on node ${hostname || nodeId}, which takes no tasks. Next: swarm node ls, or swarm volume choose for another copy`,
  );
}

export function hasWritableFiles({ spec }: Service): boolean {
  return containersOf(spec?.task).some(({ writableSecrets }) => writableSecrets.length > 0);
}

/**
 * The node that has the service's writable mounted files, or else that of the services with which it will have to share
 * a node.
 */
function preferredNodeOf(service: Service, view: StoreView): string | undefined {
  const constraints = service.spec?.task?.placement?.constraints ?? [];
  const own = hasWritableFiles(service) ? [service] : [];
  return [...own, ...linkedServices(service, volumeLookupOf(view))]
    .flatMap((other) => homeOf(other, view) ?? dataNodesOf(other, view))
    .find((id) => {
      const node = view.node.get(id);
      return node && isSchedulable(node) && nodeFits(node, constraints);
    });
}

/**
 * The node for a run of `service`, which need not be stored; undefined if it has no data yet, and any will do.
 * @throws SwarmError `failed-precondition` if its data is on several nodes, or on one that is away
 */
export function nodeForRun(service: Service, view: StoreView): string | undefined {
  const { kind, directories } = storageOf(service.spec?.task);
  const home = kind === "node" ? homeOf(service, view) : undefined;
  const withData = dataNodesOf(service, view);
  // Each node has independent data of a global service.
  if (firstSlotOf(service) === 0) return home ?? withData[0] ?? preferredNodeOf(service, view);
  const written = dataOf(view, service, 1).directories.copy;
  const withDirectories = written ? mustBeAvailable(written, service, view) : home;
  const [nodeId, other] = new Set([
    ...withData,
    ...(withDirectories && directories.length > 0 ? [withDirectories] : []),
  ]);
  if (other)
    throw failedPrecondition(
      `it is not clear which node has the data of ${nameOf(service)}. Next: swarm volume ls`,
      { details: { reason: "unclear-copy" } },
    );
  if (nodeId && isLost(view.node.get(nodeId)))
    throw failedPrecondition(
      `the data of ${nameOf(service)} is on node ${hostnameOf(nodeId, (id) => view.node.get(id))}, which is down or was removed. Next: swarm doctor`,
    );
  if (nodeId ?? home) return nodeId ?? home;
  const shared = sharedDirectoryOf(service, view);
  return shared ? mustBeAvailable(shared, service, view) : preferredNodeOf(service, view);
}

/**
 * Records that the service's first replica has its volumes on the node of the run. This comes before the command starts:
 * the node reports its writes only later, and until then the service could start elsewhere on an empty copy.
 * @throws SwarmError `failed-precondition` if the data has got another place since the run was placed
 */
export function claimForReplica(
  tx: Transaction,
  service: Service,
  { nodeId }: Task,
  newId: () => string,
): void {
  const { view } = tx;
  const task = replicaOf(service, firstSlotOf(service));
  const replica = replicaOfTask(task);
  const draft = new CopyDraft(view);
  const copies = volumesOf(task, view.node.resolve(nodeId))
    .map((volume) => draft.getOrMake({ nodeId, volume }, newId))
    .filter((copy) => !isSharedCopy(copy, task.spec));
  const isElsewhere = task.slot > 0 && dataNodesOf(service, view).some((id) => id !== nodeId);
  if (isElsewhere || copies.some(isOutdated))
    throw failedPrecondition(
      `the current data of ${replica.service} is not on the node of the run, so the command was not started. Try again, or see: swarm volume ls`,
    );
  const owner = labelOf(service.spec, STACK_LABEL) || replica.service;
  for (const copy of copies.filter((one) => !isUsedBy(one, replica)))
    draft.put(claimedAhead({ ...copy, owner: copy.owner || owner }, replica));
  draft.write(tx);
}
