/**
 * Tracks the nodes on which a slot has written to its bind mounts. Each task passes that list to its successor
 * (`origin.writtenNodes`). A service's first task starts the list with the node in the directory's record.
 */
import { reportOn, storageAt, type PathLookup } from "./bind-sources.ts";
import { nodeFits } from "../constraint.ts";
import { hasOneNode, hasOneTask } from "./linked-services.ts";
import { newestOf } from "../newest-task.ts";
import { hostnameOf, isProvisional, isWanted } from "../task-state.ts";
import { directoriesBefore } from "./task-notes.ts";
import { storageOf, withDataTargets } from "./task-storage.ts";
import type { VolumeLookup } from "./volume-copies.ts";
import { nameOf } from "../owner.ts";
import { replicaOf } from "./volume-mounts.ts";
import { hasStarted } from "./volume-use.ts";
import {
  BindSourceState,
  TaskState,
  type LeftVolumes,
  type Node,
  type Service,
  type Task,
} from "../../proto/generated.ts";

/** The list keeps this many nodes: the first, which has the original data, and the latest ones. */
const WRITTEN_NODES_MAX = 8;

/** The latest of a slot's tasks that shows where the directories that its service still mounts are. */
export function lastWithDirectories(service: Service, tasks: readonly Task[]): Task | undefined {
  const { directories } = storageOf(service.spec?.task);
  if (directories.length === 0) return undefined;
  const shows = (task: Task): boolean =>
    task.slot !== 0 &&
    // A task that has not started counts only once its predecessor has stopped, since its list dates from its creation.
    (hasStarted(task) ||
      (directoriesBefore(task) !== undefined && !tasks.some((one) => precedes(one, task)))) &&
    !(isProvisional(task) && !hasStarted(task)) &&
    storageOf(withDataTargets(task.spec, service.spec?.task)).directories.some((path) =>
      directories.includes(path),
    );
  return newestOf(tasks, shows);
}

function precedes(running: Task, successor: Task): boolean {
  return running !== successor && isWanted(running) && hasStarted(running);
}

/**
 * The nodes on which a slot with `tasks` has written to directories that are not shared. The last has the current data.
 * @param last see {@link lastWithDirectories}
 */
export function writtenNodesOf(
  service: Service,
  volumes: VolumeLookup,
  last: Task,
  tasks: readonly Task[],
): readonly LeftVolumes[] {
  const before = last.origin?.writtenNodes ?? [];
  const hasWritten = hasStarted(last) && !last.hasOutdatedDirectories;
  const nodes = hasWritten ? withNode(before, last.nodeId, volumes) : before;
  const isOnNode = ({ nodeId }: LeftVolumes): boolean =>
    storageAt({ ...last, nodeId }, volumes, service.spec?.task).directories.length > 0;
  // While the slot was scaled away, the replicas that share its directories may have moved: follow the directory's record.
  const isAway = tasks.every(({ desiredState }) => desiredState === TaskState.REMOVE);
  const moved = isAway && !hasOneTask(service) ? recordedNodeOf(service, volumes) : undefined;
  return (moved ? withNode(nodes, moved.nodeId, volumes) : nodes).filter(isOnNode);
}

/** The node that the records have for a slot whose tasks do not show one, if any. */
export function recordedNodeOfSlot(
  service: Service,
  volumes: VolumeLookup,
  slot: number,
): LeftVolumes | undefined {
  const own = storageOf(service.spec?.task)
    .directories.flatMap((path) => volumes.directory(path)?.replicas ?? [])
    .find((one) => one.service === nameOf(service) && one.slot === slot);
  const host = volumes.node(own?.nodeId ?? "");
  const isExcluded = host && !nodeFits(host, service.spec?.task?.placement?.constraints ?? []);
  return own && !isExcluded
    ? { nodeId: own.nodeId, hostname: own.hostname }
    : recordedNodeOf(service, volumes);
}

/** For a single-node service: the node on which an earlier service or another replica left data in its directories, if any. */
function recordedNodeOf(service: Service, volumes: VolumeLookup): LeftVolumes | undefined {
  if (storageOf(service.spec?.task).directories.length === 0 || !hasOneNode(service, volumes))
    return undefined;
  return recordedNodeAt(service, volumes, storageAt(replicaOf(service, 1), volumes).directories);
}

/** The node in the first record of `paths` that applies to the service, if any. */
export function recordedNodeAt(
  service: Service,
  volumes: VolumeLookup,
  paths: readonly string[],
): LeftVolumes | undefined {
  const { task = null } = service.spec ?? {};
  for (const path of paths) {
    const recorded = volumes.directory(path)?.node;
    const host = volumes.node(recorded?.nodeId ?? "");
    // Ignore the record if its node reports no files, or if the constraints exclude that node, which suggests another
    // directory of that name.
    const isEmpty =
      (reportOn(host, path)?.state ?? BindSourceState.FILLED) !== BindSourceState.FILLED;
    const isExcluded = host !== undefined && !nodeFits(host, task?.placement?.constraints ?? []);
    if (recorded && !isEmpty && !isExcluded) return recorded;
  }
  return undefined;
}

/** The list with `nodeId` moved or added to its end. */
export function withNode(
  nodes: readonly LeftVolumes[],
  nodeId: string,
  { node }: Pick<VolumeLookup, "node">,
): readonly LeftVolumes[] {
  const known = nodes.find((one) => one.nodeId === nodeId);
  const all = [
    ...nodes.filter((one) => one !== known),
    known ?? { nodeId, hostname: hostnameOf(nodeId, node) },
  ];
  return all.length > WRITTEN_NODES_MAX ? all.toSpliced(1, 1) : all;
}

/**
 * The node whose local disk has the task's data at `path`, from which a user would have to copy it. The service need
 * not be stored yet.
 */
export function nodeToCopyFrom(
  path: string,
  task: Task,
  tasks: readonly Task[],
  { directory, nodesWith }: PathLookup,
): Node | undefined {
  const last = newestOf(tasks, hasStarted) ?? directoriesBefore(task) ?? directory(path)?.node;
  return [...nodesWith(path)].find(
    (node) => node.id === last?.nodeId && !reportOn(node, path)?.isNetwork,
  );
}
