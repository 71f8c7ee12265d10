/**
 * Computes which backups on the nodes or off-site are retained now, and why, without a new backup having been made. A
 * "set" is one backup of all volumes of a replica. Pure.
 */
import { STACK_LABEL } from "../../contract/api/labels.ts";
import { ID_PRECISION_MS, parseBackupId } from "../../contract/backup-id.ts";
import { groupBy } from "../../lib/group-by.ts";
import { completeAmong, setOf } from "../../model/backup-sets.ts";
import { namesOf } from "../../model/former-names.ts";
import { labelOf, nameOf } from "../../model/owner.ts";
import type { Service, StoredBackup } from "../../proto/generated.ts";
import type { StoreView } from "../store/tables.ts";
import {
  directoryOf,
  expired,
  judged,
  latestPlausibleMs,
  madeAtMs,
  newestFirst,
  retentionOf,
  type Retention,
} from "./retention.ts";
import { ruleOf } from "../store/backup-coverage.ts";

/**
 * The service's current and former names, whose backups expire by its rule. Former names that another service now uses
 * are ignored.
 */
export function ownNamesOf(view: StoreView, service: Service): readonly string[] {
  return namesOf(service, view.stack.get(labelOf(service.spec, STACK_LABEL))).filter(
    (name) => name === nameOf(service) || [...view.service.named(name)].length === 0,
  );
}

export interface Place {
  readonly files: readonly StoredBackup[];
  readonly minAgeMs: number;
}

/** The files of each service that has a schedule, with their retention. Files of other services never expire. */
export function* retentionsIn(
  view: StoreView,
  { files, minAgeMs }: Place,
  nowMs: number,
): Iterable<readonly [readonly StoredBackup[], Retention]> {
  const byName = groupBy(files, ({ id }) => parseBackupId(id)?.service ?? "");
  for (const [name, current] of byName) {
    const [service] = view.service.named(name);
    const rule = ruleOf(view, service);
    if (!service || !rule) continue;
    // If this clock is behind, the latest set looks dated in the future, and must not be ranked as the oldest.
    const latestMs = latestPlausibleMs(view, [service], nowMs);
    // Only a set that this service has made replaces others. Earlier ones are of a removed service, perhaps another team's.
    const sinceMs = (service.meta?.createdAtMs ?? 0) - ID_PRECISION_MS;
    // If the service was created by a clock that was ahead, only its status tells which sets it has made.
    const noted = Object.values(service.backupStatus?.keepers ?? {}).map(
      ({ backupId }) => backupId,
    );
    const complete = completeAmong(current);
    const latest = new Set(complete.filter(({ id }) => noted.includes(id)).map(setOf));
    const itsOwn = complete
      .filter((file) => madeAtMs(file) > sinceMs || latest.has(setOf(file)))
      // A file whose metadata is damaged has no data ID or source node, so no other file can be compared with it.
      .filter(({ damage, sourceNodeId }) => damage === "" || sourceNodeId !== "");
    const byVolume = groupBy(newestFirst(itsOwn, latestMs), directoryOf);
    const made = [...byVolume.values()].map(([newest]) => newest);
    const own = ownNamesOf(view, service).flatMap((one) => byName.get(one) ?? []);
    yield [own, { ...retentionOf(view, service, rule, made, nowMs), minAgeMs, latestMs }];
  }
}

/** The files, each with `keptFor`: the reason why it is retained, or "" if it has expired. */
export function withReasons(view: StoreView, place: Place, nowMs: number): readonly StoredBackup[] {
  const reasons = new Map<StoredBackup, string>();
  for (const [files, retention] of retentionsIn(view, place, nowMs)) {
    for (const [file, reason] of judged(files, retention))
      reasons.set(file, reason || "with its set");
    for (const file of expired(files, retention)) reasons.set(file, "");
  }
  return place.files.map((file) => ({ ...file, keptFor: reasons.get(file) ?? "until removed" }));
}
