/** Which nodes should store backups. Changes nothing. */
import { NodeAvailability, NodeRole } from "../../../proto/generated.ts";
import type { BackupNode } from "./catalog.ts";

/** Whether an operator intended the node to hold other nodes' data. */
export function isTrusted({ node, hasBackupDir }: BackupNode): boolean {
  return hasBackupDir || node.role === NodeRole.MANAGER;
}

/**
 * Ranks the nodes for storing backups: those with a `--backup-dir`, the leader first; then managers; then workers. A
 * drained node may be about to leave, so it comes last in its class.
 */
export function rankKeepers(
  keepers: readonly BackupNode[],
  leaderId: string,
): readonly BackupNode[] {
  const rank = (keeper: BackupNode): number => {
    if (keeper.hasBackupDir) return keeper.node.id === leaderId ? 0 : 1;
    const isDrained = keeper.node.spec?.availability === NodeAvailability.DRAIN;
    return (isTrusted(keeper) ? 2 : 4) + Number(isDrained);
  };
  return keepers.toSorted((a, b) => rank(a) - rank(b) || (a.node.id < b.node.id ? -1 : 1));
}
