/** Chooses the backup nodes: the nodes that store backups. Pure. */
import { groupBy } from "../../lib/group-by.ts";
import { NodeAvailability, NodeRole, type StoredBackup } from "../../proto/generated.ts";
import type { BackupNode, Catalog } from "./catalog.ts";

/** Whether an operator intended the node to hold other nodes' data. */
export function isTrusted({ node, hasBackupDir }: BackupNode): boolean {
  return hasBackupDir || node.role === NodeRole.MANAGER;
}

/**
 * Ranks the nodes for storing backups: those with a `--backup-dir`, the leader first; then managers; then workers. A
 * drained node may be about to leave, so it comes last in its class.
 */
export function rankBackupNodes(
  backupNodes: readonly BackupNode[],
  leaderId: string,
): readonly BackupNode[] {
  const rank = (backupNode: BackupNode): number => {
    if (backupNode.hasBackupDir) return backupNode.node.id === leaderId ? 0 : 1;
    const isDrained = backupNode.node.spec?.availability === NodeAvailability.DRAIN;
    return (isTrusted(backupNode) ? 2 : 4) + Number(isDrained);
  };
  return backupNodes.toSorted((a, b) => rank(a) - rank(b) || (a.node.id < b.node.id ? -1 : 1));
}

/** Finds, for a backup's file on one node, the undamaged copies on other nodes that could take its place. */
export function substitutesIn({
  backups,
  backupNodes,
}: Catalog): (file: StoredBackup) => readonly StoredBackup[] {
  const withDir = new Set(backupNodes.flatMap((one) => (one.hasBackupDir ? one.node.id : [])));
  const byId = groupBy(backups, ({ id }) => id);
  return (file) =>
    (byId.get(file.id) ?? []).filter(
      (other) =>
        other.nodeId !== file.nodeId &&
        other.damage === "" &&
        // An encrypted copy cannot replace a plain one, because its key is lost with the swarm's state.
        (file.isSealed || !other.isSealed) &&
        // Two nodes with a `--backup-dir` may share a file server, and then list the very same file.
        !(withDir.has(file.nodeId) && withDir.has(other.nodeId)),
    );
}
