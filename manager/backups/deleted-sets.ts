/**
 * Updates the status when a service's latest backup set (one backup of all volumes of a replica) is deleted, by a user
 * or because a node leaves: `BackupStatus.keepers` (the nodes that store the set) and
 * `OffsiteStatus.lacking_service_ids`. Retention never deletes the latest set.
 */
import { parseBackupId, setIdOf } from "../../contract/backup-id.ts";
import { setOf } from "../../model/backup-sets.ts";
import type { BackupKeepers, StoredBackup } from "../../proto/generated.ts";
import { decidedBy } from "../store/asker.ts";
import type { Transaction } from "../store/transaction.ts";
import type { DataModules } from "../volumes/modules.ts";
import { OFFSITE } from "./offsite/copies.ts";

function isOfSet({ backupId }: BackupKeepers, file: StoredBackup): boolean {
  const name = parseBackupId(backupId);
  return name !== undefined && setIdOf(name) === setOf(file);
}

function note(tx: Transaction, file: StoredBackup): void {
  const { service: name = "", slot = "" } = parseBackupId(file.id) ?? {};
  const [service] = tx.view.service.named(name);
  const kept = service?.backupStatus?.keepers[slot];
  if (!service?.backupStatus || !kept || !isOfSet(kept, file)) return;
  const [offsite] = tx.view.offsite.all();
  if (file.nodeId === OFFSITE && offsite?.status) {
    const lackingServiceIds = [...new Set([...offsite.status.lackingServiceIds, service.id])];
    tx.update("offsite", { ...offsite, status: { ...offsite.status, lackingServiceIds } });
  }
  if (!kept.nodeIds.includes(file.nodeId)) return;
  const nodeIds = kept.nodeIds.filter((id) => id !== file.nodeId);
  const keepers = { ...service.backupStatus.keepers, [slot]: { ...kept, nodeIds } };
  tx.update("service", { ...service, backupStatus: { ...service.backupStatus, keepers } });
}

/**
 * Records that `file` is about to be deleted from its node or the off-site repository. If the deletion then fails,
 * `swarm doctor` counts too few copies, which is the safe error.
 */
export async function noteDeletion(
  file: StoredBackup,
  { store }: DataModules,
  signal: AbortSignal,
  cause: string = "swarm backup rm",
): Promise<void> {
  await store.update((tx) => note(tx, file), decidedBy(cause, signal));
}
