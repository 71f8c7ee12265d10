/**
 * Decides when a restore drill (a test restore of the latest backup) is due. It is also the only writer of
 * `Service.drill_status`.
 */
import { isDue } from "../../lib/schedule.ts";
import { make } from "../../proto/codec.ts";
import type { DrillStatus, Service } from "../../proto/generated.ts";
import type { Transaction } from "../store/transaction.ts";

const HOUR_MS = 3_600_000;
/** The minimum time until the next scheduled drill: after one that passed, and after one that could not be run. */
const PAUSE_MS = { passed: 24 * HOUR_MS, notMade: HOUR_MS };

/**
 * The drill status for the service's current check command. A new command resets it, except for the list of failed
 * backup sets.
 */
export function drillStatusOf({ spec, drillStatus }: Service): DrillStatus {
  const check = spec?.volumeBackup?.check ?? "";
  if (drillStatus?.check === check) return drillStatus;
  return make("DrillStatus", { check, failedSets: drillStatus?.failedSets ?? [] });
}

/** Whether a scheduled drill is due. A backup set that has passed or failed is not tested again. */
export function isDrillDue(service: Service, nowMs: number): boolean {
  const { check, triedAtMs, backupAtMs, error, failure } = drillStatusOf(service);
  const madeAtMs = service.backupStatus?.madeAtMs ?? 0;
  const hasNewerSet = madeAtMs !== backupAtMs;
  if (check === "" || madeAtMs === 0 || (error === "" && !hasNewerSet)) return false;
  const hasPassed = error === "" && backupAtMs !== 0 && failure === null;
  if (hasNewerSet && !hasPassed) return true;
  const everyMs = hasPassed ? PAUSE_MS.passed : PAUSE_MS.notMade;
  return isDue({ rule: { everyMs }, lastMs: triedAtMs }, nowMs);
}

/** Updates the drill status, unless the service was removed or its check command has changed since `seen` was read. */
export function noteDrill(
  tx: Transaction,
  seen: Service,
  change: (status: DrillStatus) => DrillStatus,
): void {
  const service = tx.view.service.get(seen.id);
  if (!service || drillStatusOf(service).check !== drillStatusOf(seen).check) return;
  tx.update("service", { ...service, drillStatus: change(drillStatusOf(service)) });
}
