/**
 * Remembers how a service has mounted the directories that it writes to (`Directory.lastUse`). After its tasks are gone,
 * that tells a `VOLUME` which would hide the service's files from one that has always covered a part of the directory.
 */
import { replicaInName } from "../../contract/image-volume.ts";
import { groupBy } from "../../lib/group-by.ts";
import { MountType, type DirectoryUse, type Task } from "../../proto/generated.ts";
import { mountsOf, writtenTargetOf } from "./container-mounts.ts";
import { imageReplicaOf, imageVolumesOf } from "./image-volumes.ts";
import { hostPathOf, storageOf } from "./task-storage.ts";
import type { VolumeLookup } from "./volume-copies.ts";

/** The targets of the task's bind mounts with data, by the id of their record. `imageReplica` is `OWNER.SLOT`. */
function targetsByRecord(task: Task, imageReplica: string): readonly [string, string[]][] {
  const owner = imageReplica.slice(0, imageReplica.lastIndexOf("."));
  const { writtenPaths } = storageOf(task.spec);
  if (owner === "" || writtenPaths.length === 0 || task.spec?.runtime !== "container") return [];
  const binds = mountsOf(task).filter(
    (one) => one.type === MountType.BIND && !one.readOnly && writtenPaths.includes(hostPathOf(one)),
  );
  return [...groupBy(binds, hostPathOf)].map(([path, mounts]) => [
    `${owner}:${path}`,
    mounts.map(writtenTargetOf),
  ]);
}

/** The path in the id of any `Directory`. */
export function pathInRecord(id: string): string {
  return id.slice(id.indexOf("/"));
}

/** What to record for a task that has run, by the record's id. It is the same for all replicas, so each update writes it once. */
export function directoryUsesOf(task: Task): readonly [string, DirectoryUse][] {
  const imageVolumes = imageVolumesOf(task).map((name) => name.slice(replicaInName(name).length));
  return targetsByRecord(task, imageReplicaOf(task)).map(([id, targets]) => [
    id,
    { targets, imageVolumes },
  ]);
}

/** The task's bind mounts that the service of `imageReplica` has run with, and that replica's names for the image volumes of that time. */
export function earlierDirectoryUse(
  task: Task,
  imageReplica: string,
  { directory }: Pick<VolumeLookup, "directory">,
): DirectoryUse {
  const uses = targetsByRecord(task, imageReplica).flatMap(([id, targets]) => {
    const use = directory(id)?.lastUse;
    return use ? { ...use, targets: targets.filter((one) => use.targets.includes(one)) } : [];
  });
  return {
    targets: uses.flatMap(({ targets }) => targets),
    imageVolumes: uses.flatMap(({ imageVolumes }) => imageVolumes.map((end) => imageReplica + end)),
  };
}
