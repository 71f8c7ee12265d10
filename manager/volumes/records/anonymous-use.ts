/**
 * Outside Compose mode, a node of release 0.6.0 keeps no image volumes, but it lists the anonymous ones of its tasks. A replica with
 * files there waits for that node, where its task may still run, and where the files are handed on after the upgrade.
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

/** Whether only a list of the node's volumes can show that a running replica has files. Its digests leave such volumes out. */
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
