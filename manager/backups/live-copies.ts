/**
 * Identifies "live" backups: those of a shared volume that were read while another service could write to it, and so
 * may be inconsistent. They come from the schedule of a service that only reads the volume: a dump command pauses no
 * other service, and 0.6.0 never did. Pure.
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

/** The warning for a user who restores or reads a live backup. */
export function inconsistencyOf({ id }: StoredBackup): string {
  return `Backup ${id} was made while another service could write to the volume, so it may be inconsistent: check the data.`;
}
