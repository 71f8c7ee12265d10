/** Brings the records of backups up to date when a lost swarm is back, so that they describe the restored one. */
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

/** What the repository has from the lost swarm. The restored state cannot say, because it was saved before its run ended. */
export async function inheritedStatus(
  modules: DataModules,
  signal: AbortSignal,
): Promise<Partial<OffsiteStatus>> {
  try {
    const entries = await listSnapshots(requireSite(modules), signal);
    const there = new Set(imagesAmong(entries).map(({ image }) => image.id));
    const { takenAtMs = 0 } = statesAmong(entries)[0] ?? {};
    // A run saves the state first, so it may have failed at the sets.
    const copies = completeAmong(backupsAmong(entries));
    const isWhole = hasLastSets(modules.store.view, copies);
    return {
      lackingServiceIds: lackingLatestSets([...modules.store.view.service.all()], copies),
      copiedAtMs: isWhole ? Math.min(takenAtMs, modules.clock.now()) : 0,
      imageIds: neededImageIds(modules.store.view).filter((id) => there.has(id)),
    };
  } catch (error) {
    if (signal.aborted || !isSwarmError(error)) throw error;
    // The first copy follows at once, and reports what is wrong.
    return {};
  }
}

/** The remarks on the lost swarm's last backups are about its nodes. Warnings may concern the data too, so they are told once more. */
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
