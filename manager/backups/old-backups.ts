/**
 * The one place that converts old backups of volumes. It does so when they are read, because their storage may be
 * append-only. `contract/offsite/format-1.ts` does the same for the snapshots of an off-site repository.
 *
 * Skep 0.3.0 stored a plain tar archive, without an index entry and without a manifest. A node lists such an archive like
 * one whose index entry was lost: with only its ID and size.
 */
import { verified, withManifest } from "../../contract/volume-archive/archive.ts";
import { volumeOf } from "../../model/backup-sets.ts";
import type { StoredBackup } from "../../proto/generated.ts";
import { warn, type Reporter } from "../node-work/client.ts";

/** Whether only {@link convertedArchive} gives the backup's archive in today's form, so that no node can unpack it directly. */
export function needsConversion({ sourceNodeId }: StoredBackup): boolean {
  return sourceNodeId === "";
}

/**
 * The decrypted `archive` of a backup, with a manifest. Any other backup that lacks one is damaged, and does not get one.
 * @throws SwarmError `invalid` if the structure of an old archive is damaged
 */
export function convertedArchive(
  file: StoredBackup,
  archive: AsyncIterable<Uint8Array>,
): AsyncIterable<Uint8Array> {
  if (!needsConversion(file)) return archive;
  // An archive that has only lost its index entry still has a manifest, which is checked before it is replaced.
  return withManifest(verified(archive), { volume: volumeOf(file), dataId: "" });
}

/** The manifest of a converted archive is made from the bytes that were read, so it does not prove that those are unchanged. */
export function warnOfConversion(file: StoredBackup, client: Reporter): void {
  if (!needsConversion(file)) return;
  const { id, hostname, damage, isIncremental } = file;
  // An incremental backup has the checksums of its files in its own index, so they outlast the loss of its metadata.
  const outcome = isIncremental ? "Its files are verified by their checksums" : "Check the data";
  warn(
    client,
    damage
      ? `Backup ${id} on ${hostname} is damaged: ${damage}. ${outcome}.`
      : `Backup ${id} has no record of its node or checksum, because it is from Skep 0.3.0 or its index entry was lost: check the data.`,
  );
}
