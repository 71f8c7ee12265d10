/**
 * Chooses among stored backups. A backup set has one backup file for each volume of one replica, all from the same
 * moment. Pure.
 */
import { parseBackupId, setIdOf } from "../contract/backup-id.ts";
import { isImageVolume } from "../contract/image-volume.ts";
import type { StoredBackup } from "../proto/generated.ts";

/** The ID of the backup's set. A backup that names no set is a set of its own. */
export function setOf({ id, setVolumes }: StoredBackup): string {
  const name = parseBackupId(id);
  return name && setVolumes.length > 0 ? setIdOf(name) : id;
}

export function volumeOf({ id }: StoredBackup): string {
  return parseBackupId(id)?.volume ?? "";
}

/**
 * `files`, with the set restored for each file whose metadata is damaged, if another file of that set lists its volume.
 * Otherwise the rest of that set would count as incomplete, and expire.
 */
export function withLostSets(files: readonly StoredBackup[]): readonly StoredBackup[] {
  const isLost = ({ damage, setVolumes }: StoredBackup): boolean =>
    damage !== "" && setVolumes.length === 0;
  if (!files.some(isLost)) return files;
  const sets = new Map(files.map((file) => [setOf(file), file.setVolumes]));
  return files.map((file) => {
    const name = isLost(file) ? parseBackupId(file.id) : undefined;
    const setVolumes = name && sets.get(setIdOf(name));
    return setVolumes?.includes(volumeOf(file)) ? { ...file, setVolumes } : file;
  });
}

/** The files whose set is complete, with a file for each of its volumes. Incomplete sets were left by failed backups. */
export function completeAmong(files: readonly StoredBackup[]): readonly StoredBackup[] {
  const present = new Set(files.map((file) => `${setOf(file)}/${volumeOf(file)}`));
  return files.filter((file) =>
    file.setVolumes.every((volume) => present.has(`${setOf(file)}/${volume}`)),
  );
}

/**
 * For each volume, the candidates that rank below a file of an intact set. A set is intact if it has lost none of the
 * wanted volumes to damage; a volume that it never had does not count.
 * @param all the candidates, and the files that are sound but were passed over
 */
function outdatedAmong(
  candidates: readonly (readonly StoredBackup[])[],
  all: readonly StoredBackup[],
): ReadonlySet<StoredBackup> {
  const wanted = new Set(all.map(volumeOf));
  const present = new Set(all.map((file) => `${setOf(file)}/${volumeOf(file)}`));
  const isWhole = (file: StoredBackup): boolean =>
    file.setVolumes.every((name) => !wanted.has(name) || present.has(`${setOf(file)}/${name}`));
  return new Set(
    candidates.flatMap((files) => {
      const index = files.findIndex(isWhole);
      return index < 0 ? [] : files.slice(index + 1);
    }),
  );
}

/**
 * The files that are not `live`, however old they are. A live file was read while another service could write, and may
 * be inconsistent. If all files are live, returns them all.
 */
export function preferredAmong(
  files: readonly StoredBackup[],
  live: ReadonlySet<StoredBackup>,
): readonly StoredBackup[] {
  const consistent = files.filter((file) => !live.has(file));
  return consistent.length > 0 ? consistent : files;
}

/**
 * Chooses one backup file for each volume, from as few sets as possible so that the files are consistent with each
 * other. Takes the set that covers the most volumes, the best one among equals, and repeats for the volumes that
 * remain. A volume without any file is left out. A set ranks last if newer sets have all its volumes except those that
 * an image declares, because the volumes in a set change with schedules and images.
 * @param offered the files of complete sets for each volume, the best first
 * @param live those of them that were read while another service could write; see {@link preferredAmong}
 */
export function chooseFiles<Volume>(
  offered: ReadonlyMap<Volume, readonly StoredBackup[]>,
  live: ReadonlySet<StoredBackup> = new Set(),
): ReadonlyMap<Volume, StoredBackup> {
  const candidates = new Map(
    [...offered].map(([volume, files]) => [volume, preferredAmong(files, live)]),
  );
  const chosen = new Map<Volume, StoredBackup>();
  const outdated = outdatedAmong([...candidates.values()], [...offered.values()].flat());
  const isReplaced = (set: ReadonlyMap<Volume, StoredBackup>): boolean => {
    const latest = [...set.values()].filter((file) => !outdated.has(file));
    return latest.length < set.size && latest.every((file) => isImageVolume(volumeOf(file)));
  };
  for (;;) {
    const sets = new Map<string, Map<Volume, StoredBackup>>();
    for (const [volume, files] of candidates)
      for (const file of chosen.has(volume) ? [] : files) {
        const set = sets.get(setOf(file)) ?? new Map<Volume, StoredBackup>();
        sets.set(setOf(file), set.has(volume) ? set : set.set(volume, file));
      }
    // The sort is stable, so the order of the candidates decides among sets of one size.
    const [best] = [...sets.values()].sort(
      (a, b) => Number(isReplaced(a)) - Number(isReplaced(b)) || b.size - a.size,
    );
    if (!best) return chosen;
    for (const [volume, file] of best) chosen.set(volume, file);
  }
}

/** A warning if the files of one replica's volumes are not from one set; otherwise empty. */
export function misfitOf(replica: string, files: readonly StoredBackup[]): string {
  if (new Set(files.map(setOf)).size <= 1) return "";
  const ids = files.map(({ id }) => id).join(", ");
  return `The volumes of ${replica} were not saved at one moment, so they may not fit together (${ids}). Check the data.`;
}
