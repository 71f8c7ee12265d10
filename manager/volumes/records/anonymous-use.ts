/**
 * Tracks the data in anonymous volumes on nodes of release 0.6.0. Outside Compose mode, such a node has no persistent
 * image volumes (those that only an image declares), but it lists its tasks' anonymous volumes. A replica with files
 * there waits for that node, which passes the files to the next task after its upgrade.
 */
import { isDataTarget } from "../../../contract/bind-mount.ts";
import { isAnonymousName } from "../../../contract/local-volume.ts";
import { groupBy } from "../../../lib/group-by.ts";
import { keepsImageVolumes } from "../../../model/capability.ts";
import { hasImageVolumes, imageOwnerOf } from "../../../model/data/image-volumes.ts";
import { isRunning } from "../../../model/task-state.ts";
import type { NodeVolume, Task } from "../../../proto/generated.ts";
import type { StoreView } from "../../store/tables.ts";
import type { Transaction } from "../../store/transaction.ts";

function isUnreported(view: StoreView, task: Task): boolean {
  const service = view.service.get(task.serviceId);
  const isKept = service !== undefined && imageOwnerOf(service) !== "";
  return isKept && task.slot > 0 && !hasImageVolumes(task);
}

function isOlder(view: StoreView, nodeId: string): boolean {
  const description = view.node.get(nodeId)?.description;
  return description ? !keepsImageVolumes(description) : false;
}

/**
 * Whether the node runs 0.6.0 and has a task that may have files in anonymous volumes. Its heartbeat digests omit
 * those, so it must be asked for a list.
 */
export function mayHaveAnonymousFiles(view: StoreView, nodeId: string): boolean {
  if (!isOlder(view, nodeId)) return false;
  return [...view.task.by("node", nodeId)].some(
    (task) => isRunning(task) && isUnreported(view, task),
  );
}

/** Notes on each task which of its anonymous volumes have files, by a list of all volumes of its node. */
export function noteAnonymousFiles(
  tx: Transaction,
  nodeId: string,
  volumes: readonly NodeVolume[],
): void {
  if (!isOlder(tx.view, nodeId)) return;
  for (const [taskId, own] of groupBy(volumes, (one) => one.taskId)) {
    const task = tx.view.task.get(taskId);
    if (task?.nodeId !== nodeId || !isUnreported(tx.view, task)) continue;
    const filled = own
      .filter(
        ({ isEmpty, isLocal, target }) =>
          isLocal && !isEmpty && isDataTarget(target, task.spec?.dataTargets),
      )
      .map(({ volume }) => volume?.name ?? "")
      .filter(isAnonymousName);
    const { recordedImageVolumes: before } = task;
    if (before.some(isAnonymousName) === filled.length > 0) continue;
    const others = before.filter((name) => !isAnonymousName(name));
    tx.update("task", { ...task, recordedImageVolumes: [...others, ...filled] });
  }
}
