/** The only writer of `Service.backup_damage`, by which the doctor reports what a reader has found. */
import { parseBackupId } from "../../../contract/backup-id.ts";
import { invalid, messageOf, type SwarmError } from "../../../lib/errors.ts";
import type { StoredBackup } from "../../../proto/generated.ts";
import { decidedBy } from "../../store/asker.ts";
import type { Transaction } from "../../store/transaction.ts";
import type { DataModules } from "../modules.ts";
import { OFFSITE } from "../offsite/copies.ts";
import { ownNamesOf } from "./standing.ts";

const TEXT_CHARS_MAX = 500;
const UNRECORDED = "The doctor will not report this, because it could not be stored";

/**
 * Notes at its service that `file` is damaged, and returns the error for the reader. A refused write does not throw, because the
 * reader may still find a sound copy. The off-site repository has its own status, and the doctor says nothing of a removed service.
 */
export async function noteDamage(
  file: StoredBackup,
  cause: SwarmError,
  { store, log }: DataModules,
  signal: AbortSignal,
): Promise<SwarmError> {
  // A read that is part of a restore has tried already.
  if (file.nodeId === OFFSITE || cause.message.includes(UNRECORDED)) return cause;
  const text = `${file.id} on ${file.hostname}: ${cause.message}`.slice(0, TEXT_CHARS_MAX);
  const name = parseBackupId(file.id)?.service ?? "";
  const note = (tx: Transaction): void => {
    const service = [...tx.view.service.all()].find((one) =>
      ownNamesOf(tx.view, one).includes(name),
    );
    const backupAtMs = service?.backupStatus?.madeAtMs ?? 0;
    if (service) tx.update("service", { ...service, backupDamage: { text, backupAtMs } });
  };
  try {
    await store.update(note, decidedBy("a damaged backup", signal));
    return cause;
  } catch (error) {
    const reason = messageOf(error);
    log.error({ damage: text, reason }, "a damaged backup could not be recorded");
    return invalid(`${cause.message}. ${UNRECORDED}: ${reason}`, { cause });
  }
}
