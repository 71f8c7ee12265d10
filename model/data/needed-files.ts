/**
 * Tells a node which of a replica's files its next task must still see. A new image may declare other volumes, and so
 * hide or drop them. The leader decides, because only it knows which files a user has given up on purpose.
 */
import { replicaInName } from "../../contract/image-volume.ts";
import { imagesOf } from "../containers.ts";
import { mountsOf, writtenTargetOf, type ContainerMount } from "./container-mounts.ts";
import { earlierDirectoryUse } from "./directory-use.ts";
import { lastStarted } from "./image-data.ts";
import {
  imageOwnerOf,
  imageReplicaOf,
  imageVolumesOf,
  mayMountImageVolume,
} from "./image-volumes.ts";
import { replicaKey, replicaOfTask, type Replica } from "./volume-copies.ts";
import { nodeScopeOf, volumeAt, volumesOf } from "./volume-mounts.ts";
import { hasWaitPolicy, type DataContext } from "./volume-policy.ts";
import { hasStarted } from "./volume-use.ts";
import { oneOffName, originalOfRun } from "../one-off-name.ts";
import { nameOf } from "../owner.ts";
import { hasEnded } from "../task-state.ts";
import {
  MountType,
  UpdateStatusState,
  type Mount,
  type Task,
  type VolumeCopy,
} from "../../proto/generated.ts";

type Context = Pick<DataContext, "service" | "cluster" | "volumes">;
type Needs = Pick<Task, "neededImageVolumes" | "writtenMountTargets" | "needsAllImageVolumes">;

const NOTHING: Needs = {
  neededImageVolumes: [],
  writtenMountTargets: [],
  needsAllImageVolumes: false,
};

function haveSameImages(a: Task, b: Task): boolean {
  return imagesOf(a.spec).join() === imagesOf(b.spec).join();
}

/**
 * The records of the volumes on the task's node that the replica has "claimed": it uses them, is about to, or has used
 * them.
 */
function claimedCopies(task: Task, replica: Replica, { volumes }: Context): readonly VolumeCopy[] {
  return [...volumes.claimedBy(replica)].filter(({ nodeId }) => nodeId === task.nodeId);
}

/**
 * The image volumes (those that only an image declares) that the replica had at its last start on these volumes. A user
 * may have removed them since, to renew them.
 */
function imageVolumesBeside(
  copies: readonly VolumeCopy[],
  imageReplica: string,
): readonly string[] {
  const names = copies.flatMap((copy) => copy.imageVolumesBeside);
  return names.filter((name) => replicaInName(name) === imageReplica);
}

/**
 * The targets of the named volumes that the task's replica has run on, also in a service that was removed since. A claim ahead
 * of the first start does not count: the engine fills a new volume from the image, also below the image's own volumes.
 */
function claimedTargets(task: Task, replica: Replica, context: Context): readonly string[] {
  const named = mountsOf(task).filter(({ type }) => type === MountType.VOLUME);
  if (named.length === 0) return [];
  const node = nodeScopeOf(context.volumes.node(task.nodeId));
  const claimed = claimedCopies(task, replica, context)
    .filter((copy) => !copy.unstartedReplicas.includes(replicaKey(replica)))
    .map(({ name }) => name);
  return named
    .filter(({ source }) => claimed.includes(volumeAt(source, task, node).name))
    .map(writtenTargetOf);
}

/**
 * The targets of the mounts that both tasks have. A restart with the same images and mounts gets no new volume, and so needs
 * no check. It could even fail one: a predecessor on release 0.6.0 reports no image volumes, so all would look new.
 */
function commonTargets(task: Task, last: Task): readonly string[] {
  const [now, before] = [mountsOf(task), mountsOf(last)];
  const isSame = (a: Mount, b: Mount): boolean => a.source === b.source && a.target === b.target;
  const isIn = (mounts: readonly ContainerMount[], one: ContainerMount): boolean =>
    mounts.some((other) => isSame(one, other) && other.container === one.container);
  const gone = before.filter((one) => !isIn(now, one));
  if (gone.length === 0 && haveSameImages(task, last)) return [];
  // An added container has seen no files there, unless it takes the mount over, as a renamed sidecar does.
  return now
    .filter((one) => isIn(before, one) || gone.some((other) => isSame(one, other)))
    .map(writtenTargetOf);
}

/** Adds the bind mounts that the replica's service has written to, which no task shows after `down` or at 0 replicas. */
function withDirectories(needs: Needs, task: Task, imageReplica: string, context: Context): Needs {
  const { targets, imageVolumes } = earlierDirectoryUse(task, imageReplica, context.volumes);
  return {
    ...needs,
    neededImageVolumes: [...new Set([...needs.neededImageVolumes, ...imageVolumes])],
    writtenMountTargets: [...needs.writtenMountTargets, ...targets],
  };
}

/** The owner of the image volumes of the service with that name, which may have been removed. */
function ownerNamed(name: string, { volumes }: Context): string {
  const service = volumes.service(name);
  return service ? imageOwnerOf(service) : name;
}

/**
 * What a task of `swarm compose run` needs. It gets anonymous volumes for those that its image declares, but must see
 * the same files in its service's mounts as a replica does.
 */
function neededByRun(task: Task, context: Context): Needs {
  const { service, volumes } = context;
  const node = volumes.node(task.nodeId);
  const replica = (node ? volumesOf(task, node) : [])
    .flatMap(volumes.copies)
    .flatMap(({ nodeId, claims }) => (nodeId === task.nodeId ? claims : []))
    .find((claim) => oneOffName(claim.service, "run", service.id) === nameOf(service));
  const owner = ownerNamed(replica?.service ?? originalOfRun(nameOf(service), service.id), context);
  const imageReplica = `${owner}.${replica?.slot ?? 1}`;
  if (!replica) return withDirectories(NOTHING, task, imageReplica, context);
  const recorded = [...volumes.imageCopies(imageReplica)].map(({ name }) => name);
  const beside = imageVolumesBeside(claimedCopies(task, replica, context), imageReplica);
  const needs = {
    ...NOTHING,
    neededImageVolumes: [...recorded, ...beside],
    writtenMountTargets: claimedTargets(task, replica, context),
  };
  return withDirectories(needs, task, imageReplica, context);
}

/**
 * The image volumes that the task's replica has had, and the mounts that it has written to. Only the node sees which
 * volumes the next image declares, so the node refuses a task that would start without these files. Empty volumes are
 * included, because the predecessor may fill them when it stops. A user gives up a volume by the opt-out label or by a
 * rollback. Removing a mount without a source does not give it up, because that also happens when a deployment replaces
 * a spec that was changed by hand. Once a task has run without a volume, the volume is no longer needed. If no task of
 * the slot has run, all of the replica's image volumes on the node count.
 * @param tasks those of the slot
 */
export function neededFiles(task: Task, tasks: readonly Task[], context: Context): Needs {
  const { service, cluster, volumes } = context;
  if (!hasWaitPolicy(service.spec, cluster)) return NOTHING;
  if (service.isOneOff) return neededByRun(task, context);
  const recorded = [...volumes.imageCopies(imageReplicaOf(task))]
    .filter(({ nodeId }) => nodeId === task.nodeId)
    .map(({ name }) => name);
  // A task whose container has never run has reported no volumes.
  const last = lastStarted(tasks.filter(({ status }) => status?.container));
  // No task has run, so all recorded volumes count. That includes a rollback, since the earlier spec may never have run
  // either.
  if (!last) {
    const copies = claimedCopies(task, replicaOfTask(task), context);
    const beside = imageVolumesBeside(copies, imageReplicaOf(task));
    const needs = {
      neededImageVolumes: [...recorded, ...beside],
      writtenMountTargets: claimedTargets(task, replicaOfTask(task), context),
      // The node may have started a predecessor while it was cut off, whose volumes are not recorded yet.
      needsAllImageVolumes: tasks.some(
        (one) => one.id !== task.id && one.nodeId === task.nodeId && !hasEnded(one),
      ),
    };
    return withDirectories(needs, task, imageReplicaOf(task), context);
  }
  const state = service.updateStatus?.state;
  const isRollback =
    state === UpdateStatusState.ROLLBACK_STARTED || state === UpdateStatusState.ROLLBACK_PAUSED;
  // A rollback needs no check only if its images have run in this slot. `service rollback --to` can also name a
  // revision whose tasks were rejected.
  if (isRollback && tasks.some((one) => hasStarted(one) && haveSameImages(one, task)))
    return NOTHING;
  // Include the volumes that the last task reports, which may be newer than the records.
  const names = [...new Set([...imageVolumesOf(last), ...recorded])];
  return {
    neededImageVolumes: names.filter((name) => mayMountImageVolume(last, name)),
    writtenMountTargets: commonTargets(task, last),
    needsAllImageVolumes: false,
  };
}
