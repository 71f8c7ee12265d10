/**
 * Decides which image volumes (those that only an image declares) bind a replica to its node. Only those with files do,
 * since many images declare a volume that they never fill.
 */
import { COMPOSE_LABEL } from "../../contract/api/labels.ts";
import { isImageVolume } from "../../contract/image-volume.ts";
import { make } from "../../proto/codec.ts";
import {
  TaskState,
  type Node,
  type Service,
  type Task,
  type TaskStatus,
  type VolumeCopy,
} from "../../proto/generated.ts";
import { keepsImageVolumes } from "../capability.ts";
import { newestOf } from "../newest-task.ts";
import {
  hasEnded,
  isLost,
  isShuttingDown,
  isProvisional,
  stateOf,
  type NodeLookup,
} from "../task-state.ts";
import { hasFiles, hasLostData, isOutdated, roleOf } from "./copy-state.ts";
import {
  filledImageVolumesOf,
  imageOwnerOf,
  imageVolumesOf,
  isAtDisposablePath,
  mayMountImageVolume,
} from "./image-volumes.ts";
import type { VolumeLookup } from "./volume-copies.ts";
import { hasStarted } from "./volume-use.ts";
import { fileVolumeNamesOf } from "./file-volumes.ts";

/** Whether the copy (a volume on one node) is the current one of an image volume, and has files or has lost them. */
export function hasImageFiles(copy: VolumeCopy): boolean {
  const role = roleOf(copy);
  const isCurrent = role === "in-use" || role === "unclaimed";
  return isCurrent && isImageVolume(copy.name) && (hasFiles(copy) || hasLostData(copy));
}

/**
 * Whether any replica of the service has files in an image volume, or has changed a mounted file. For a single replica,
 * use `Locator`.
 */
export function hasImageData(
  service: Service,
  { filledImageCopies, copies }: VolumeLookup,
): boolean {
  for (const copy of filledImageCopies(imageOwnerOf(service)))
    if (!isAtDisposablePath(copy, service)) return true;
  return fileVolumeNamesOf(service).some((name) =>
    copies({ runtime: "docker", name }).some((copy) => !isOutdated(copy)),
  );
}

/** The latest of a slot's tasks that may have written to its volumes. */
export function lastStarted(tasks: readonly Task[]): Task | undefined {
  return newestOf(tasks, (task) => hasStarted(task) && !isProvisional(task));
}

/** Whether the task's machine has shut down before it reported the task's end. The program may have saved its data when it stopped. */
export function hasUnreportedStop(task: Task, node: NodeLookup): boolean {
  const host = node(task.nodeId);
  return !hasEnded(task) && isLost(host) && isShuttingDown(host);
}

/**
 * The task's image volumes that have files by its status, which is newer than the records. All count if the task's stop
 * was never reported.
 */
export function writtenImageVolumesOf(task: Task, node: NodeLookup): readonly string[] {
  return hasUnreportedStop(task, node) ? imageVolumesOf(task) : filledImageVolumesOf(task);
}

/**
 * Returns the task in the state ORPHANED, in which its node is no longer expected to report. The result of
 * {@link writtenImageVolumesOf} is stored in the status, since it depends on the node, which may be removed next.
 */
export function orphaned(
  task: Task,
  node: NodeLookup,
  why: Pick<TaskStatus, "timestampMs" | "message"> & Partial<Pick<TaskStatus, "err">>,
): Task {
  const status = make("TaskStatus", { ...task.status, ...why, state: TaskState.ORPHANED });
  if (!status.container) return { ...task, status };
  const filledImageVolumes = writtenImageVolumesOf(task, node);
  return { ...task, status: { ...status, container: { ...status.container, filledImageVolumes } } };
}

/**
 * Whether the replica with these tasks mounts the image volume; undefined if no task shows it. A failed task counts
 * only if it reported the volume, since it may have failed earlier.
 */
export function mountsImageVolume(tasks: readonly Task[], name: string): boolean | undefined {
  const hasRun = (task: Task): boolean =>
    stateOf(task) >= TaskState.RUNNING && stateOf(task) <= TaskState.SHUTDOWN;
  const last = lastStarted(
    tasks.filter((task) => hasRun(task) || imageVolumesOf(task).includes(name)),
  );
  return last && mayMountImageVolume(last, name);
}

/** Why the task cannot get these copies on the node; empty if it can. Release 0.6.0 mounts image volumes only for containers in Compose mode. */
export function imageVolumeObstacle(
  { description }: Node,
  { serviceAnnotations, spec }: Task,
  copies: readonly VolumeCopy[],
): string {
  const copy = copies.find(({ name, isEmpty }) => isImageVolume(name) && !isEmpty);
  const isKept =
    serviceAnnotations?.labels[COMPOSE_LABEL] === "true" && spec?.runtime === "container";
  if (!copy || isKept || !description || keepsImageVolumes(description)) return "";
  return `upgrade node ${description.hostname}, whose release would not mount volume ${copy.name}`;
}
