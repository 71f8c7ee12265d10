/** Which image volumes a task must get. The leader tells the node, which cannot know what a user has left behind on purpose. */
import { containersOf } from "../../model/containers.ts";
import { lastStarted } from "../../model/data/image-data.ts";
import {
  imageReplicaOf,
  imageVolumesOf,
  mayMountImageVolume,
} from "../../model/data/image-volumes.ts";
import { hasWaitPolicy, type DataContext } from "../../model/data/volume-policy.ts";
import { hasStarted } from "../../model/data/volume-use.ts";
import { UpdateStatusState, type Task } from "../../proto/generated.ts";

/** Whether the slot's history has a task that has run with the same images. */
function haveImagesRun(task: Task, tasks: readonly Task[]): boolean {
  const imagesOf = ({ spec }: Task): string =>
    containersOf(spec)
      .map(({ image }) => image)
      .join();
  return tasks.some((one) => hasStarted(one) && imagesOf(one) === imagesOf(task));
}

/**
 * The volumes that the task's replica has had from its images. Only the node sees what the next image declares, so it refuses a
 * task that would start without their files. Empty ones are included, because the predecessor may fill them when it stops.
 *
 * A user has said that the replica may go on without a volume by opting out, or by a rollback. Removing a mount without a source
 * does not say so, because that also happens when a deployment replaces a spec that was changed by hand.
 * Once a task has run without it, it is no longer needed. If no task of the slot has run, every volume on the node counts.
 * @param tasks those of the slot
 */
export function neededImageVolumes(
  task: Task,
  tasks: readonly Task[],
  { service, cluster, volumes }: Pick<DataContext, "service" | "cluster" | "volumes">,
): readonly string[] {
  if (!hasWaitPolicy(service.spec, cluster)) return [];
  const recorded = [...volumes.imageCopies(imageReplicaOf(task))]
    .filter(({ nodeId }) => nodeId === task.nodeId)
    .map(({ name }) => name);
  // A task whose container has never run has reported no volumes.
  const last = lastStarted(tasks.filter(({ status }) => status?.container));
  // This holds in a rollback too, since the earlier spec may never have run either.
  if (!last) return recorded;
  const state = service.updateStatus?.state;
  const isRollback =
    state === UpdateStatusState.ROLLBACK_STARTED || state === UpdateStatusState.ROLLBACK_PAUSED;
  // `service rollback --to` can also name the revision of an update that was rejected.
  if (isRollback && haveImagesRun(task, tasks)) return [];
  // The status of a task is ahead of the records.
  return [...new Set([...imageVolumesOf(last), ...recorded])].filter((name) =>
    mayMountImageVolume(last, name),
  );
}
