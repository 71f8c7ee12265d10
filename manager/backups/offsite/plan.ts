/** Which backups are copied off-site, and which copies expire. Changes nothing. */
import { groupBy } from "../../../lib/group-by.ts";
import { offsiteMinAgeMs } from "../../../model/backup-retention.ts";
import { completeAmong, setOf } from "../../../model/backup-sets.ts";
import type { Service, StoredBackup } from "../../../proto/generated.ts";
import type { StoreView } from "../../store/tables.ts";
import { directoryOf, expired, madeAtMs, newestFirst } from "../retention.ts";
import { retentionsIn } from "../retention-state.ts";
import { OFFSITE } from "./copies.ts";

/** How old a copy must be before it expires. */
export function minAgeMsIn(view: StoreView): number {
  const [cluster] = view.cluster.all();
  return offsiteMinAgeMs(cluster);
}

/**
 * The off-site copies that have expired, by the service's retention rule and the minimum age. Only newer copies in the
 * repository count, so losing files on nodes deletes nothing off-site. Copies of a service without a schedule never
 * expire.
 */
export function expiredCopies(
  view: StoreView,
  copies: readonly StoredBackup[],
  nowMs: number,
): readonly StoredBackup[] {
  const retentions = retentionsIn(view, { files: copies, minAgeMs: minAgeMsIn(view) }, nowMs);
  return [...retentions].flatMap(([files, retention]) => expired(files, retention));
}

/** Drops the damaged files whose volume has a later sound backup. The others stay, so that their copy fails and is reported. */
function withoutReplacedDamage(files: readonly StoredBackup[]): readonly StoredBackup[] {
  const sound = groupBy(completeAmong(files.filter(({ damage }) => damage === "")), directoryOf);
  const isReplaced = (file: StoredBackup): boolean =>
    sound.get(directoryOf(file))?.some((one) => madeAtMs(one) > madeAtMs(file)) ?? false;
  return files.filter((file) => file.damage === "" || !isReplaced(file));
}

/**
 * The backups on nodes that the repository lacks and that would not expire there at once. They are grouped by backup
 * set (one backup of all volumes of a replica), the newest first, then by backup; the innermost list has that backup's
 * file on each node.
 */
export function setsToCopy(
  view: StoreView,
  onNodes: readonly StoredBackup[],
  copies: readonly StoredBackup[],
  nowMs: number,
): readonly (readonly (readonly StoredBackup[])[])[] {
  const there = new Set(copies.map(({ id }) => id));
  const lacking = completeAmong(withoutReplacedDamage(onNodes)).filter(({ id }) => !there.has(id));
  const afterwards = [...copies, ...lacking.map((file) => ({ ...file, nodeId: OFFSITE }))];
  const surplus = new Set(expiredCopies(view, afterwards, nowMs).map(({ id }) => id));
  const wanted = newestFirst(lacking, nowMs).filter(({ id }) => !surplus.has(id));
  return [...groupBy(wanted, setOf).values()].map((set) => [
    ...groupBy(set, ({ id }) => id).values(),
  ]);
}

/** The IDs of the services for which `files` lack the latest set of a replica. */
export function lackingLatestSets(
  services: readonly Service[],
  files: readonly StoredBackup[],
): readonly string[] {
  const there = new Set(completeAmong(files).map(({ id }) => id));
  const isLacking = ({ backupStatus }: Service): boolean =>
    Object.values(backupStatus?.keepers ?? {}).some(({ backupId }) => !there.has(backupId));
  return services.filter(isLacking).map(({ id }) => id);
}
