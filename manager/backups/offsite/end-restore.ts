/**
 * Updates the backup status at the end of a swarm's restore from the off-site repository, so that it describes the
 * restored swarm instead of the lost one.
 */
import { ID_PRECISION_MS, parseBackupId } from "../../../contract/backup-id.ts";
import { imagesAmong } from "../../../contract/offsite/image-snapshots.ts";
import { statesAmong } from "../../../contract/offsite/snapshots.ts";
import { isSwarmError } from "../../../lib/errors.ts";
import { groupBy } from "../../../lib/group-by.ts";
import { completeAmong } from "../../../model/backup-sets.ts";
import { nameOf } from "../../../model/owner.ts";
import type { OffsiteStatus, Service, StoredBackup } from "../../../proto/generated.ts";
import { type Client, warn } from "../../node-work/client.ts";
import { decidedBy } from "../../store/asker.ts";
import { Coverage } from "../../store/backup-coverage.ts";
import type { StoreView } from "../../store/tables.ts";
import { madeAtMs } from "../retention.ts";
import { ownNamesOf } from "../retention-state.ts";
import type { DataModules } from "../../volumes/modules.ts";
import { backupsAmong, listSnapshots, requireSite } from "./copies.ts";
import { neededImageIds } from "./copy-images.ts";
import { lackingLatestSets } from "./plan.ts";

/** Whether `copies` have, for each replica, the last backup that its service has recorded. */
function hasLastSets(view: StoreView, copies: readonly StoredBackup[]): boolean {
  const byName = groupBy(copies, ({ id }) => parseBackupId(id)?.service ?? "");
  const placeOf = ({ id }: StoredBackup): string => parseBackupId(id)?.slot ?? "";
  const coverage = new Coverage(view);
  return [...view.service.all()].every((service) => {
    const lastMs = service.backupStatus?.madeAtMs ?? 0;
    const isLast = (copy: StoredBackup): boolean => madeAtMs(copy) > lastMs - ID_PRECISION_MS;
    const last = ownNamesOf(view, service).flatMap(
      (name) => byName.get(name)?.filter(isLast) ?? [],
    );
    const places = new Set(last.map(placeOf));
    return lastMs === 0 || (places.size > 0 && places.size >= coverage.setsOf(service).length);
  });
}

/**
 * Derives the off-site status from the repository's content. The restored state's own status is outdated, since it was
 * saved in the middle of an off-site run.
 */
export async function inheritedStatus(
  modules: DataModules,
  signal: AbortSignal,
): Promise<Partial<OffsiteStatus>> {
  try {
    const entries = await listSnapshots(requireSite(modules), signal);
    const there = new Set(imagesAmong(entries).map(({ image }) => image.id));
    const { takenAtMs = 0 } = statesAmong(entries)[0] ?? {};
    // An off-site run saves the swarm's state first, so a saved state does not prove that the run copied the volume
    // backups.
    const copies = completeAmong(backupsAmong(entries));
    const isWhole = hasLastSets(modules.store.view, copies);
    return {
      lackingServiceIds: lackingLatestSets([...modules.store.view.service.all()], copies),
      copiedAtMs: isWhole ? Math.min(takenAtMs, modules.clock.now()) : 0,
      imageIds: neededImageIds(modules.store.view).filter((id) => there.has(id)),
    };
  } catch (error) {
    if (signal.aborted || !isSwarmError(error)) throw error;
    // Return no status: the first off-site run follows at once, and reports what is wrong.
    return {};
  }
}

/**
 * Clears `warning` and `notCopied` of backups from before the restore, since they describe the lost swarm's nodes. A
 * warning may also concern the data, so the client is shown it one last time.
 */
export async function dropLostRemarks(
  restoredAtMs: number,
  { store }: DataModules,
  client: Client,
): Promise<void> {
  const hasRemark = ({ backupStatus: status }: Service): boolean =>
    status !== null && status.triedAtMs < restoredAtMs && status.warning + status.notCopied !== "";
  for (const service of [...store.view.service.all()].filter(hasRemark)) {
    const { warning = "" } = service.backupStatus ?? {};
    if (warning !== "")
      warn(
        client,
        `In the lost swarm, the last backup of ${nameOf(service)} had a warning: ${warning}`,
      );
    await store.update(
      (tx) => {
        const now = tx.view.service.get(service.id);
        if (!now?.backupStatus || !hasRemark(now)) return;
        const backupStatus = { ...now.backupStatus, warning: "", notCopied: "" };
        tx.update("service", { ...now, backupStatus });
      },
      decidedBy("a restore of the swarm", client.signal),
    );
  }
}
