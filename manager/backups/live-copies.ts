/**
 * A reader's backups of a shared volume may be inconsistent: 0.6.0 paused no other service for them, and a dump command
 * pauses none. Changes nothing.
 */
import { parseBackupId } from "../../contract/backup-id.ts";
import type { StoredBackup, VolumeCopy } from "../../proto/generated.ts";
import { liveCopyingServicesOf } from "../store/backup-coverage.ts";
import type { StoreView } from "../store/tables.ts";

/** Those of the copy's backups that may have been read while another service could write. */
export function liveAmong(
  view: StoreView,
  copy: VolumeCopy | undefined,
  files: readonly StoredBackup[],
): ReadonlySet<StoredBackup> {
  const coveringServices = copy && liveCopyingServicesOf(view, copy);
  return new Set(
    files.filter(
      ({ id, wasAtRest }) => !wasAtRest && coveringServices?.has(parseBackupId(id)?.service ?? ""),
    ),
  );
}

/** The warning for whoever gets a live backup. */
export function inconsistencyOf({ id }: StoredBackup): string {
  return `Backup ${id} was made while another service could write to the volume, so it may be inconsistent: check the data.`;
}
