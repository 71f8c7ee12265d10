/**
 * Remembers how a service has mounted the directories that it writes to (`Directory.lastUse`). After its tasks are
 * gone, this record distinguishes an image's new `VOLUME`, which would hide the service's files, from one that has
 * always covered a part of the directory.
 */
import { replicaInName } from "../../contract/image-volume.ts";
import { groupBy } from "../../lib/group-by.ts";
import { MountType, type DirectoryUse, type Task } from "../../proto/generated.ts";
import { mountsOf, writtenTargetOf, type ContainerMount } from "./container-mounts.ts";
import { imageReplicaOf, imageVolumesOf, isCreated } from "./image-volumes.ts";
import { hostPathOf, storageOf } from "./task-storage.ts";
import type { VolumeLookup } from "./volume-copies.ts";

/**
 * The task's bind mounts with data, by the id of their record. `imageReplica` is `OWNER.SLOT`, the prefix of the names
 * of the replica's image volumes (those that only an image declares). `OWNER` is normally the service's name.
 */
function mountsByRecord(task: Task, imageReplica: string): ReadonlyMap<string, ContainerMount[]> {
  const owner = imageReplica.slice(0, imageReplica.lastIndexOf("."));
  const { writtenPaths } = storageOf(task.spec);
  if (owner === "" || writtenPaths.length === 0 || task.spec?.runtime !== "container")
    return new Map();
  const binds = mountsOf(task).filter(
    (one) => one.type === MountType.BIND && !one.readOnly && writtenPaths.includes(hostPathOf(one)),
  );
  return groupBy(binds, (mount) => `${owner}:${hostPathOf(mount)}`);
}

/** The owner in the id of a record with `lastUse`; empty for the record of a path alone. */
export function ownerInRecord(id: string): string {
  return id.startsWith("/") ? "" : id.slice(0, id.indexOf(":"));
}

/** What to record for a task that has run, by the record's id. It is the same for all replicas, so each update writes it once. */
export function directoryUsesOf(task: Task): readonly [string, DirectoryUse][] {
  const imageVolumes = imageVolumesOf(task).map((name) => name.slice(replicaInName(name).length));
  return [...mountsByRecord(task, imageReplicaOf(task))].map(([id, mounts]) => {
    // The image volumes of a sidecar are unknown until it is created, and would look new.
    const targets = mounts.filter((one) => isCreated(task, one.container)).map(writtenTargetOf);
    return [id, { targets, imageVolumes }];
  });
}

/** The task's bind mounts that the service of `imageReplica` has run with, and that replica's names for the image volumes of that time. */
export function earlierDirectoryUse(
  task: Task,
  imageReplica: string,
  { directory }: Pick<VolumeLookup, "directory">,
): DirectoryUse {
  const uses = [...mountsByRecord(task, imageReplica)].flatMap(([id, mounts]) => {
    const use = directory(id)?.lastUse;
    const targets = mounts.map(writtenTargetOf);
    return use ? { ...use, targets: targets.filter((one) => use.targets.includes(one)) } : [];
  });
  return {
    targets: uses.flatMap(({ targets }) => targets),
    imageVolumes: uses.flatMap(({ imageVolumes }) => imageVolumes.map((end) => imageReplica + end)),
  };
}
