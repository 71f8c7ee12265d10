/** A schedule holds only its own service, so a reader's backups of a shared volume may be inconsistent. Changes nothing. */
import { parseBackupId } from "../../../contract/backup-id.ts";
import type { StoredBackup, VolumeCopy } from "../../../proto/generated.ts";
import { liveSaversOf } from "../../store/backup-coverage.ts";
import type { StoreView } from "../../store/tables.ts";

/** Those of the copy's backups that were read while another service could write. */
export function liveAmong(
  view: StoreView,
  copy: VolumeCopy | undefined,
  files: readonly StoredBackup[],
): ReadonlySet<StoredBackup> {
  const savers = copy && liveSaversOf(view, copy);
  return new Set(files.filter(({ id }) => savers?.has(parseBackupId(id)?.service ?? "")));
}

/** The warning for whoever gets a live backup. */
export function inconsistencyOf({ id }: StoredBackup): string {
  return `Backup ${id} was made while another service could write to the volume, so it may be inconsistent: check the data.`;
}
