/** Which backups are copied off-site, and which copies expire. Changes nothing. */
import { parseBackupId } from "../../../contract/backup-id.ts";
import { groupBy } from "../../../lib/group-by.ts";
import { completeAmong, setOf } from "../../../model/backup-sets.ts";
import type { StoredBackup } from "../../../proto/generated.ts";
import type { StoreView } from "../../store/tables.ts";
import {
  directoryOf,
  expired,
  latestPlausibleMs,
  newestFirst,
  retentionOf,
} from "../backups/retention.ts";
import { OFFSITE } from "./copies.ts";

/**
 * The copies that newer ones in the repository replace, by the rules for nodes. What the nodes have or lack plays no part, so
 * losing their files deletes nothing here. The copies of a service without a schedule stay.
 */
export function expiredCopies(
  view: StoreView,
  copies: readonly StoredBackup[],
  nowMs: number,
): readonly StoredBackup[] {
  const byService = groupBy(copies, ({ id }) => parseBackupId(id)?.service ?? "");
  return [...byService].flatMap(([name, files]) => {
    const [service] = view.service.named(name);
    const rule = service?.spec?.volumeBackup;
    if (!rule) return [];
    // Unlike on nodes, no set has just been made. A clock that is behind must not take the latest one for the oldest.
    const latestMs = latestPlausibleMs([service], nowMs);
    const byVolume = groupBy(newestFirst(completeAmong(files), latestMs), directoryOf);
    const made = [...byVolume.values()].map(([newest]) => newest);
    return expired(files, { ...retentionOf(view, rule, made, nowMs), nowMs: latestMs });
  });
}

/** The files on nodes that the repository lacks and would keep: for each set its backups, and for each backup its files. The newest set is first. */
export function setsToCopy(
  view: StoreView,
  onNodes: readonly StoredBackup[],
  copies: readonly StoredBackup[],
  nowMs: number,
): readonly (readonly (readonly StoredBackup[])[])[] {
  const there = new Set(copies.map(({ id }) => id));
  const lacking = completeAmong(onNodes).filter(({ id }) => !there.has(id));
  const afterwards = [...copies, ...lacking.map((file) => ({ ...file, nodeId: OFFSITE }))];
  const surplus = new Set(expiredCopies(view, afterwards, nowMs).map(({ id }) => id));
  const wanted = newestFirst(lacking, nowMs).filter(({ id }) => !surplus.has(id));
  return [...groupBy(wanted, setOf).values()].map((set) => [
    ...groupBy(set, ({ id }) => id).values(),
  ]);
}
