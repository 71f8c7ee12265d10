/**
 * Image volumes: those that only an image declares, and mounts without a source (docs/decisions/0026-volume-records.md). No spec
 * names them: a task's node reports them, and their names say whose they are.
 */
import { isDataTarget } from "../../contract/bind-mount.ts";
import { imageVolumeOwner, replicaInName } from "../../contract/image-volume.ts";
import { isAnonymousName } from "../../contract/local-volume.ts";
import type {
  Annotations,
  Node,
  Service,
  Task,
  VolumeCopy,
  VolumeName,
} from "../../proto/generated.ts";
import { isProvisional, isWanted } from "../task-state.ts";
import { workloadOf } from "../workload.ts";
import { volumeRuntime, volumesOf } from "./volume-mounts.ts";
import { isFileVolume } from "../../contract/file-volume.ts";
import { fileVolumeNames, fileVolumesOf } from "./file-volumes.ts";

const NONE: readonly string[] = [];

function ownerBy(annotations: Annotations | null | undefined): string {
  return imageVolumeOwner(annotations?.name ?? "", annotations?.labels);
}

/**
 * The service's `OWNER`, normally its name: the prefix of the names of the service's image volumes; empty if they do
 * not persist.
 */
export function imageOwnerOf({ spec, isOneOff, stepOf }: Service): string {
  // One-off services and the jobs of init steps have a new name for each run, so nothing could persist.
  if (isOneOff || stepOf !== "" || !workloadOf(spec?.task)) return "";
  return ownerBy(spec?.annotations);
}

/** `OWNER.SLOT`, the prefix of the names of the task's image volumes; empty if they do not persist. */
export function imageReplicaOf({ serviceAnnotations, slot }: Task): string {
  const owner = ownerBy(serviceAnnotations);
  return owner && `${owner}.${slot}`;
}

/** The image volumes that the task's node has reported. Names that belong to another replica are ignored. */
export function imageVolumesOf(task: Task): readonly string[] {
  const names = task.status?.container?.imageVolumes ?? NONE;
  if (names.length === 0) return NONE;
  const replica = imageReplicaOf(task);
  return replica === "" ? NONE : names.filter((name) => replicaInName(name) === replica);
}

/** Those of {@link imageVolumesOf} that had files at the node's last report, which for an ended task was after its stop. */
export function filledImageVolumesOf(task: Task): readonly string[] {
  const filled = task.status?.container?.filledImageVolumes ?? NONE;
  return filled.length === 0 ? NONE : imageVolumesOf(task).filter((name) => filled.includes(name));
}

/**
 * Whether the task can write to volumes that its spec does not mount, and that its successor gets: those of its image, or of
 * mounted files. A file that is still unchanged counts, because the task may write it when it stops.
 */
export function hasImplicitVolumes(task: Task): boolean {
  return hasImageVolumes(task) || fileVolumeNames(task).length > 0;
}

export function hasImageVolumes(task: Task): boolean {
  return imageVolumesOf(task).length > 0;
}

/**
 * The task's image volumes that the records do not include yet. A provisional replacement (for a task on a lost node
 * that may return) counts only once it has taken over, or been given up.
 */
export function unrecordedImageVolumes(task: Task): readonly string[] {
  const names = imageVolumesOf(task);
  if (names.length === 0 || (isProvisional(task) && isWanted(task))) return NONE;
  return names.filter((name) => !task.recordedImageVolumes.includes(name));
}

/** The entry in `Task.recordedImageVolumes` which says that the task's report of files in the volume was recorded. */
export function filledMark(name: string): string {
  return `${name}/filled`;
}

/** The task's recorded image volumes that its status shows as filled or emptied since that was last recorded. */
export function changedImageVolumes(task: Task): readonly string[] {
  const { recordedImageVolumes: recorded } = task;
  if (recorded.length === 0) return NONE;
  const filled = filledImageVolumesOf(task);
  return imageVolumesOf(task).filter(
    (name) =>
      recorded.includes(name) && filled.includes(name) !== recorded.includes(filledMark(name)),
  );
}

/** Whether the task has files in an anonymous volume on a node of 0.6.0, where image volumes persist only in Compose mode. */
export function hasAnonymousFiles(task: Task): boolean {
  return task.recordedImageVolumes.some(isAnonymousName) && !hasImageVolumes(task);
}

/** The local volumes that the task is known to mount on `node`: those of its spec, of its images, and its changed files. */
export function allVolumesOf(task: Task, node: Node): readonly VolumeName[] {
  const ofImages = [...imageVolumesOf(task), ...fileVolumesOf(task)].map((name) => ({
    runtime: volumeRuntime(task.spec),
    name,
  }));
  return [...volumesOf(task, node), ...ofImages];
}

/** Whether the task mounts the image volume or the changed file, or may do so because its node has not reported on it yet. */
export function mayMountImageVolume(task: Task, name: string): boolean {
  if (isFileVolume(name)) return fileVolumesOf(task).includes(name);
  const replica = replicaInName(name);
  if (replica === "" || replica !== imageReplicaOf(task)) return false;
  // A sidecar is created after its task has started.
  const isKnown = ["", ...(task.spec?.sidecars ?? []).map((one) => one.name)].every((container) =>
    isCreated(task, container),
  );
  return !isKnown || imageVolumesOf(task).includes(name);
}

/** Whether the node has reported that container of the task, and so its image volumes. `name` is empty for the main one. */
export function isCreated({ status }: Task, name: string): boolean {
  const { container } = status ?? {};
  if (!container || name === "") return Boolean(container);
  return container.extras.some((one) => one.name === name && one.containerId !== "");
}

/**
 * Whether the copy is an image volume at a path for temporary files or logs. Only Compose mode of 0.6.0 made such
 * volumes persist.
 */
export function isAtDisposablePath(
  { imagePath }: VolumeCopy,
  service: Service | undefined,
): boolean {
  return imagePath !== "" && !isDataTarget(imagePath, service?.spec?.task?.dataTargets);
}
