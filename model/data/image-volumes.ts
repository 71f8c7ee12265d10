/**
 * The volumes that only an image declares (docs/decisions/0026-volume-records.md). No spec shows them: a task's node reports
 * them, and their names say whose they are.
 */
import { imageVolumeOwner, replicaInName } from "../../contract/image-volume.ts";
import type { Annotations, Node, Service, Task, VolumeName } from "../../proto/generated.ts";
import { isStandIn, isWanted } from "../task-state.ts";
import { volumesOf } from "./volume-mounts.ts";

const NONE: readonly string[] = [];

function ownerBy(annotations: Annotations | null | undefined): string {
  return imageVolumeOwner(annotations?.name ?? "", annotations?.labels);
}

/** The name that the service's image volumes begin with; empty if it keeps none. */
export function imageOwnerOf({ spec }: Service): string {
  return ownerBy(spec?.annotations);
}

/** `OWNER.SLOT`, which the task's image volumes begin with; empty if it keeps none. */
export function imageReplicaOf({ serviceAnnotations, slot }: Task): string {
  const owner = ownerBy(serviceAnnotations);
  return owner && `${owner}.${slot}`;
}

/** The image volumes that the task's node has reported. It cannot report those of another replica. */
export function imageVolumesOf(task: Task): readonly string[] {
  const names = task.status?.container?.imageVolumes ?? NONE;
  if (names.length === 0) return NONE;
  const replica = imageReplicaOf(task);
  return replica === "" ? NONE : names.filter((name) => replicaInName(name) === replica);
}

export function hasImageVolumes(task: Task): boolean {
  return imageVolumesOf(task).length > 0;
}

/** The task's image volumes that the records should include, but do not yet. A stand-in counts once it has taken over, or never will. */
export function unrecordedImageVolumes(task: Task): readonly string[] {
  const names = imageVolumesOf(task);
  if (names.length === 0 || (isStandIn(task) && isWanted(task))) return NONE;
  return names.filter((name) => !task.recordedImageVolumes.includes(name));
}

/** The local volumes that the task is known to mount on `node`: those of its spec, and of its images. */
export function allVolumesOf(task: Task, node: Node): readonly VolumeName[] {
  const ofImages = imageVolumesOf(task).map((name) => ({ runtime: "docker", name }));
  return [...volumesOf(task, node), ...ofImages];
}

/** Whether the task mounts the image volume, or may do so because its node has not reported on it yet. */
export function mayMountImageVolume(task: Task, name: string): boolean {
  const replica = replicaInName(name);
  if (replica === "" || replica !== imageReplicaOf(task)) return false;
  const { container } = task.status ?? {};
  // A sidecar is created after its task has started.
  const isCreated = ({ name: sidecar }: { readonly name: string }): boolean =>
    container?.extras.some((one) => one.name === sidecar && one.containerId !== "") ?? false;
  const isKnown = Boolean(container) && (task.spec?.sidecars ?? []).every(isCreated);
  return !isKnown || imageVolumesOf(task).includes(name);
}
