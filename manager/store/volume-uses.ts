/**
 * Finds which replica of a service has its data in which "copy": a local volume on one node. A copy's `VolumeCopy`
 * record has a "claim" for each replica that uses the copy, or has used it.
 */
import { isImageVolume, ownerInName } from "../../contract/image-volume.ts";
import {
  imageOwnerOf,
  imageVolumesOf,
  mayMountImageVolume,
} from "../../model/data/image-volumes.ts";
import { storageOf } from "../../model/data/task-storage.ts";
import { activeClaims, namesCopy } from "../../model/data/volume-copies.ts";
import {
  volumeRuntime,
  nodeScopeOf,
  possibleSources,
  replicaOf,
  volumeAt,
  volumeSources,
} from "../../model/data/volume-mounts.ts";
import { nameOf } from "../../model/owner.ts";
import { isCompleted, isWanted, stateOf } from "../../model/task-state.ts";
import {
  TaskState,
  type Node,
  type Service,
  type Task,
  type VolumeCopy,
  type VolumeName,
} from "../../proto/generated.ts";
import type { StoreView } from "./tables.ts";
import { tasksInSlot, volumeLookupOf } from "./volume-lookup.ts";
import { isFileVolume } from "../../contract/file-volume.ts";
import { fileVolumesOf } from "../../model/data/file-volumes.ts";

export interface VolumeMount {
  readonly volume: VolumeName;
  readonly isWritten: boolean;
}

/** A copy of a volume, and a replica that uses it. */
export interface CopyUse extends VolumeMount {
  readonly service: Service;
  readonly slot: number;
  readonly nodeId: string;
}

/** The local volumes that the task is known to mount on `node`: those of its spec, and of its images. */
export function mountsOf(task: Task, node: Node): readonly VolumeMount[] {
  const { volumes, written } = storageOf(task.spec);
  const named = volumes.map((source) => ({
    volume: volumeAt(source, task, nodeScopeOf(node)),
    isWritten: written.includes(source),
  }));
  const ofImages = [...imageVolumesOf(task), ...fileVolumesOf(task)].map((name) => ({
    volume: { runtime: volumeRuntime(task.spec), name },
    isWritten: true,
  }));
  return [...named.filter(({ volume }) => volume.name !== ""), ...ofImages];
}

function mountedBy(view: StoreView, service: Service): readonly CopyUse[] {
  const isJob = service.spec?.mode === "replicatedJob" || service.spec?.mode === "globalJob";
  return [...view.task.by("service", service.id)].flatMap((task) => {
    // Skip a job's completed task: its data may have been moved or removed since, which only the `VolumeCopy` records
    // show.
    const isCurrent = isWanted(task) && !(isJob && isCompleted(task));
    const node = isCurrent ? view.node.get(task.nodeId) : undefined;
    const { slot, nodeId } = task;
    return (node ? mountsOf(task, node) : []).map((one) => ({ ...one, service, slot, nodeId }));
  });
}

/**
 * Whether the replica still mounts this image volume (one that only its image declares). Its claim does not show that:
 * a claim stays when the replica's image or mounts change, so that a rollback finds the volume again.
 */
function keepsImageVolume(
  view: StoreView,
  service: Service,
  slot: number,
  { name, nodeId }: VolumeCopy,
): boolean {
  if (!isImageVolume(name) || ownerInName(name) !== imageOwnerOf(service)) return false;
  return tasksInSlot(view, { serviceId: service.id, slot, nodeId })
    .filter((task) => isWanted(task) && stateOf(task) === TaskState.RUNNING)
    .every((task) => task.nodeId === nodeId && mayMountImageVolume(task, name));
}

/** The use behind a replica's claim; none if it no longer mounts the copy. */
export function usesClaimed(
  view: StoreView,
  service: Service,
  slot: number,
  copy: VolumeCopy,
): readonly CopyUse[] {
  const lookup = volumeLookupOf(view);
  const task = replicaOf(service, slot);
  const sources = possibleSources(task).filter((one) => namesCopy(one, task, copy, lookup));
  if (sources.length === 0 && !keepsImageVolume(view, service, slot, copy)) return [];
  const isWritten =
    sources.length === 0 ||
    isFileVolume(copy.name) ||
    sources.some((one) => storageOf(task.spec).written.includes(one));
  const volume = { runtime: copy.runtime, name: copy.name };
  return [{ service, slot, nodeId: copy.nodeId, volume, isWritten }];
}

/** The copies that the service's replicas currently use, including stopped replicas. */
function claimedBy(view: StoreView, service: Service): readonly CopyUse[] {
  return [...view.volumeCopy.by("service", nameOf(service))].flatMap((copy) =>
    activeClaims(copy).flatMap(({ service: name, slot }) => {
      // The replica of a global service ends with its node.
      if (name !== nameOf(service) || (slot === 0 && !view.node.get(copy.nodeId))) return [];
      return usesClaimed(view, service, slot, copy);
    }),
  );
}

/**
 * The copies that the service's replicas use. Uses that tasks show come before those that claims show, and lower slots
 * before higher ones. Tasks count as well as claims, because the copies may have no records yet.
 */
export function usesOf(view: StoreView, service: Service): readonly CopyUse[] {
  const hasClaims = view.volumeCopy.by("service", nameOf(service)).size > 0;
  if (volumeSources(service.spec?.task).length === 0 && !hasClaims) return [];
  const bySlot = (a: CopyUse, b: CopyUse): number => a.slot - b.slot;
  return [
    ...mountedBy(view, service).toSorted(bySlot),
    ...claimedBy(view, service).toSorted(bySlot),
  ];
}
