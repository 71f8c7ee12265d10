/** When a restore drill is due, and the only writer of `Service.drill_status`. */
import { make } from "../../../proto/codec.ts";
import type { DrillStatus, Service } from "../../../proto/generated.ts";
import type { Transaction } from "../../store/transaction.ts";
import { AHEAD_MS_MAX } from "./schedule.ts";

const HOUR_MS = 3_600_000;
/** The shortest time between two scheduled drills: after one that has passed, and after one that could not be made. */
const PAUSE_MS = { passed: 24 * HOUR_MS, notMade: HOUR_MS };

/** The results of the service's present check. Another check does not make a failed set sound, so those stay. */
export function drillStatusOf({ spec, drillStatus }: Service): DrillStatus {
  const check = spec?.volumeBackup?.check ?? "";
  if (drillStatus?.check === check) return drillStatus;
  return make("DrillStatus", { check, failedSets: drillStatus?.failedSets ?? [] });
}

/** Whether the schedule wants a drill. A last time in the future is from a clock that was ahead, and does not delay it. */
export function isDrillDue(service: Service, nowMs: number): boolean {
  const { check, triedAtMs, backupAtMs, error, failure } = drillStatusOf(service);
  const madeAtMs = service.backupStatus?.madeAtMs ?? 0;
  if (check === "" || madeAtMs === 0) return false;
  const ageMs = triedAtMs > nowMs + AHEAD_MS_MAX ? Infinity : nowMs - triedAtMs;
  const hasNewerSet = madeAtMs !== backupAtMs;
  if (error !== "") return hasNewerSet || ageMs >= PAUSE_MS.notMade;
  return hasNewerSet && (backupAtMs === 0 || failure !== null || ageMs >= PAUSE_MS.passed);
}

/** Changes the status, unless the service was removed or has got another check since it was `seen`. */
export function noteDrill(
  tx: Transaction,
  seen: Service,
  change: (status: DrillStatus) => DrillStatus,
): void {
  const service = tx.view.service.get(seen.id);
  if (!service || drillStatusOf(service).check !== drillStatusOf(seen).check) return;
  tx.update("service", { ...service, drillStatus: change(drillStatusOf(service)) });
}
