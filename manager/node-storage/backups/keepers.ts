/** Which nodes should store backups. Changes nothing. */
import { groupBy } from "../../../lib/group-by.ts";
import { nodeFits } from "../../../model/constraint.ts";
import {
  NodeAvailability,
  NodeRole,
  type Node,
  type StoredBackup,
} from "../../../proto/generated.ts";
import type { ReplicaVolumes } from "../../store/backup-coverage.ts";
import type { StoreView } from "../../store/tables.ts";
import type { BackupNode, Catalog } from "./catalog.ts";
import { replicasOn } from "./writers.ts";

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

/**
 * Whether the node may have the files of `own` in plain text: it is a manager, or may run every service that uses them.
 * A `--backup-dir` does not count, because any worker can claim to have one.
 */
export function mayRead(
  view: StoreView,
  node: Node,
  serviceId: string,
  own: ReplicaVolumes,
): boolean {
  if (node.id === own.nodeId || node.role === NodeRole.MANAGER) return true;
  const placed = own.volumes.map((volume) => ({ nodeId: own.nodeId, volume }));
  return [{ serviceId }, ...replicasOn(view, placed)].every((one) => {
    const service = view.service.get(one.serviceId);
    const { constraints = [], scheduler = "" } = service?.spec?.task?.placement ?? {};
    // An external scheduler has rules that Skep does not know.
    return service !== undefined && scheduler === "" && nodeFits(node, constraints);
  });
}

/** Finds, for a file on one node, the sound copies on other nodes that could take its place. */
export function substitutesIn({
  backups,
  keepers,
}: Catalog): (file: StoredBackup) => readonly StoredBackup[] {
  const withDir = new Set(keepers.flatMap((one) => (one.hasBackupDir ? one.node.id : [])));
  const byId = groupBy(backups, ({ id }) => id);
  return (file) =>
    (byId.get(file.id) ?? []).filter(
      (other) =>
        other.nodeId !== file.nodeId &&
        other.damage === "" &&
        // An encrypted copy is lost with the swarm's state.
        (file.isSealed || !other.isSealed) &&
        // Two nodes with a `--backup-dir` may list one file on a file server.
        !(withDir.has(file.nodeId) && withDir.has(other.nodeId)),
    );
}
