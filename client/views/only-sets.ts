import type { VolumeBackup } from "../../contract/api/data-types.ts";
import type { Service } from "../../contract/api/service-types.ts";

/** Whether the node has the backup, and no other node or off-site repository has a sound copy. */
export function isOnlyOn({ StoredOn }: VolumeBackup, nodeId: string): boolean {
  return (
    StoredOn.some(({ NodeID }) => NodeID === nodeId) &&
    StoredOn.every(({ NodeID, Damage }) => NodeID === nodeId || Damage)
  );
}

export interface KnownSets {
  /** The backups on the nodes that have answered, and those in the off-site repository. */
  readonly backups: readonly VolumeBackup[];
  readonly services: readonly Pick<Service, "BackupStatus">[];
  /** The nodes of the swarm. */
  readonly nodeIds: readonly string[];
}

/**
 * The backup sets (each is one backup of all volumes of a replica) that the swarm loses with the node. Of a node that
 * does not answer, only each replica's latest set is known.
 */
export function setsOnlyOn(
  nodeId: string,
  { backups, services, nodeIds }: KnownSets,
): readonly string[] {
  const setOf = (backup: VolumeBackup): string => backup.Set ?? backup.ID;
  const listed = new Set(backups.map(setOf));
  const isAlone = (backupNodes: readonly string[] = []): boolean =>
    backupNodes.filter((id) => nodeIds.includes(id)).join() === nodeId;
  const unlisted = services.flatMap(({ BackupStatus: status }) =>
    (status?.LatestSets ?? []).filter(
      (set, at) => !listed.has(set) && isAlone(status?.Keepers?.[at]),
    ),
  );
  const only = backups.filter((backup) => isOnlyOn(backup, nodeId)).map(setOf);
  return [...new Set([...unlisted, ...only])].toSorted().toReversed();
}
