/**
 * File volumes store a task's changes to a writable secret or config file (contract/file-volume.ts). Their names follow
 * from the spec, but one exists only once a task has changed the file. The node then reports it in `imageVolumes`, and
 * it is recorded like a named volume.
 */
import {
  fileOwner,
  fileVolumeName,
  isFileVolume,
  secretStem,
  writableFiles,
  type WritableFile,
} from "../../contract/file-volume.ts";
import type { ContainerSpec, Node, Service, Task, VolumeName } from "../../proto/generated.ts";
import { containersOf, effectiveContainers } from "../containers.ts";
import { isProvisional, isWanted } from "../task-state.ts";
import { mountsFileVolumes } from "../capability.ts";

const NONE: readonly string[] = [];

type Mounter = Pick<Task, "spec" | "serviceAnnotations">;

export function writableFilesOf(
  { serviceAnnotations }: Mounter,
  { writableSecrets: writable, secrets, labels }: ContainerSpec,
): readonly WritableFile[] {
  if (writable.length === 0) return [];
  const owner = fileOwner(serviceAnnotations?.name ?? "", serviceAnnotations?.labels);
  const named = secrets.map(({ file, secretName: name }) => ({ target: file?.name ?? "", name }));
  return writableFiles(owner, { writable, secrets: named, labels });
}

/** The names of the volumes that the task's files have once they are changed. */
export function fileVolumeNames(task: Mounter): readonly string[] {
  if (containersOf(task.spec).every(({ writableSecrets }) => writableSecrets.length === 0))
    return NONE;
  const files = effectiveContainers(task.spec).flatMap((one) => writableFilesOf(task, one));
  return [...new Set(files.map(({ volume }) => volume).filter(Boolean))];
}

/** Whether the task mounts the file of that volume read-only, and so sees the deployed content without any changes. */
export function hasReadOnlyCopy({ spec, serviceAnnotations }: Mounter, volume: string): boolean {
  const owner = fileOwner(serviceAnnotations?.name ?? "", serviceAnnotations?.labels);
  return containersOf(spec).some(({ secrets, writableSecrets }) =>
    secrets.some(
      ({ file, secretName }) =>
        !writableSecrets.includes(file?.name ?? "") &&
        fileVolumeName(owner, secretStem(secretName)) === volume,
    ),
  );
}

/** {@link fileVolumeNames} for the service's next task. */
export function fileVolumeNamesOf({ spec }: Service): readonly string[] {
  return fileVolumeNames({
    spec: spec?.task ?? null,
    serviceAnnotations: spec?.annotations ?? null,
  });
}

/** The file volumes that the task's node has reported. Names that do not follow from the task's spec are ignored. */
export function fileVolumesOf(task: Task): readonly string[] {
  const reported = task.status?.container?.imageVolumes ?? NONE;
  if (reported.length === 0) return NONE;
  return fileVolumeNames(task).filter((name) => reported.includes(name));
}

/**
 * The task's file volumes that the records do not include yet. A provisional replacement (for a task on a lost node
 * that may return) counts only once it has taken over, or been given up.
 */
export function unrecordedFileVolumes(task: Task): readonly string[] {
  const names = fileVolumesOf(task);
  if (names.length === 0 || (isProvisional(task) && isWanted(task))) return NONE;
  return names.filter((name) => !task.recordedImageVolumes.includes(name));
}

/** What would have to change for tasks on the node to get these volumes; empty if nothing. A node with 0.6.0 cannot mount the volume of a file. */
export function fileVolumeObstacle({ description }: Node, volumes: readonly VolumeName[]): string {
  const file = volumes.find(({ name }) => isFileVolume(name));
  if (!file || (description && mountsFileVolumes(description))) return "";
  return `upgrade node ${description?.hostname ?? ""}, whose release cannot mount volume ${file.name}`;
}
