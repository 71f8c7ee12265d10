/** Writes `BackupStatus.damage`, so that the doctor reports what a reader has found. The next backup that succeeds ends it. */
import { parseBackupId } from "../../../contract/backup-id.ts";
import type { StoredBackup } from "../../../proto/generated.ts";
import { decidedBy } from "../../store/asker.ts";
import type { DataModules } from "../modules.ts";
import { OFFSITE } from "../offsite/copies.ts";

const TEXT_CHARS_MAX = 500;

/** Never throws: the reader must learn of the damage, and the node has its own mark. The repository has its own status. */
export async function noteDamage(
  file: StoredBackup,
  cause: Error,
  { store }: DataModules,
  signal: AbortSignal,
): Promise<void> {
  if (file.nodeId === OFFSITE) return;
  const damage = `${file.id} on ${file.hostname}: ${cause.message}`.slice(0, TEXT_CHARS_MAX);
  await store
    .update(
      (tx) => {
        const [service] = tx.view.service.named(parseBackupId(file.id)?.service ?? "");
        if (service?.backupStatus)
          tx.update("service", { ...service, backupStatus: { ...service.backupStatus, damage } });
      },
      decidedBy("a damaged backup", signal),
    )
    .catch(() => {});
}
