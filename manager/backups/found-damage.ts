/** The only writer of `Service.backup_damage`, by which the doctor reports what a reader has found. */
import { ID_PRECISION_MS, parseBackupId } from "../../contract/backup-id.ts";
import { invalid, messageOf, type SwarmError } from "../../lib/errors.ts";
import { ownerOf } from "../../model/owner.ts";
import type { Service, StoredBackup } from "../../proto/generated.ts";
import { decidedBy } from "../store/asker.ts";
import type { StoreView } from "../store/tables.ts";
import type { Transaction } from "../store/transaction.ts";
import type { DataModules } from "../volumes/modules.ts";
import { OFFSITE } from "./offsite/copies.ts";
import { madeAtMs } from "./retention.ts";
import { ownNamesOf } from "./standing.ts";

const TEXT_CHARS_MAX = 500;

/** The service that has made the backup, under any of its names. A removed one of that name may have been another team's. */
function makerOf(view: StoreView, file: StoredBackup): Service | undefined {
  const name = parseBackupId(file.id)?.service ?? "";
  const service = [...view.service.all()].find((one) => ownNamesOf(view, one).includes(name));
  const owner = ownerOf(service?.spec ?? null);
  const [team] = view.team.named(owner);
  const isFromItsTime = madeAtMs(file) > (service?.meta?.createdAtMs ?? 0) - ID_PRECISION_MS;
  return file.teamId === (team?.id ?? "") || (file.teamId === "" && isFromItsTime)
    ? service
    : undefined;
}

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
  // The readers of one restore are nested, and the innermost comes first.
  if (file.nodeId === OFFSITE || cause.details.reason === "damage-seen") return cause;
  const text = `${file.id} on ${file.hostname}: ${cause.message}`.slice(0, TEXT_CHARS_MAX);
  const note = (tx: Transaction): void => {
    const service = makerOf(tx.view, file);
    const backupAtMs = service?.backupStatus?.madeAtMs ?? 0;
    if (service) tx.update("service", { ...service, backupDamage: { text, backupAtMs } });
  };
  const seen = { cause, details: { reason: "damage-seen" } } as const;
  try {
    await store.update(note, decidedBy("a damaged backup", signal));
    return invalid(cause.message, seen);
  } catch (error) {
    const reason = messageOf(error);
    log.error({ damage: text, reason }, "a damaged backup could not be recorded");
    const remark = `The doctor will not report this, because it could not be stored: ${reason}`;
    return invalid(`${cause.message}. ${remark}`, seen);
  }
}
