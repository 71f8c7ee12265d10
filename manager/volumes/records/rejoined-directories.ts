/**
 * When a machine rejoins as a new node and is recognized by its volumes, moves the records of its bind mounts to the
 * new node.
 */
import { askedPath, presentPaths, reportOn } from "../../../model/data/bind-sources.ts";
import { directoriesBefore } from "../../../model/data/task-notes.ts";
import { storageOf } from "../../../model/data/task-storage.ts";
import { hostnameOf, isWanted } from "../../../model/task-state.ts";
import {
  BindSourceState,
  type LeftVolumes,
  type Node,
  type Task,
} from "../../../proto/generated.ts";
import { recordDirectory } from "../../store/directory-record.ts";
import type { Transaction } from "../../store/transaction.ts";

/** Limits the size of the transaction. Replicas beyond this wait until a user chooses the node. */
const CHANGES_MAX = 250;

/**
 * A directory counts only if the node reports files in it, since only the disk with the volumes may have moved to this
 * machine.
 */
function hasFilesIn(node: Node, path: string): boolean {
  return reportOn(node, askedPath(path))?.state === BindSourceState.FILLED;
}

function passDirectories(tx: Transaction, earlierId: string, node: Node): void {
  const { view } = tx;
  const place = { nodeId: node.id, hostname: hostnameOf(node.id, () => node) };
  const isEarlier = (one: LeftVolumes | null | undefined): boolean =>
    one?.nodeId === earlierId && one.hostname === place.hostname;
  const isWaiting = (task: Task): boolean =>
    task.nodeId === "" &&
    isWanted(task) &&
    isEarlier(directoriesBefore(task)) &&
    storageOf(task.spec).directories.every((path) => hasFilesIn(node, path));
  const paths = presentPaths(node).filter((path) => hasFilesIn(node, path));
  const services = new Set(paths.flatMap((path) => [...view.service.by("bindSource", path)]));
  const tasks = [...services].flatMap(({ id }) => [...view.task.by("service", id)]);
  for (const task of tasks.filter(isWaiting).slice(0, CHANGES_MAX)) {
    const origin = task.origin && {
      ...task.origin,
      writtenNodes: task.origin.writtenNodes.with(-1, place),
    };
    tx.update("task", { ...task, origin });
  }
  const recorded = paths.filter((path) => isEarlier(view.directory.get(path)?.node));
  for (const path of recorded.slice(0, CHANGES_MAX)) recordDirectory(tx, path, place);
}

/** Redirects the replicas that wait for a directory on a machine's old node to its new node. */
export function noteRejoinedDirectories(
  tx: Transaction,
  rejoinedNodes: ReadonlyMap<string, string>,
): void {
  for (const [earlierId, nodeId] of rejoinedNodes) {
    const node = tx.view.node.get(nodeId);
    if (node) passDirectories(tx, earlierId, node);
  }
}
