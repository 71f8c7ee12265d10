/** Begins the backups of services that have a schedule. */
import { CLOCK_LOOK_MS, sleep } from "../../../lib/clock.ts";
import { nextRunAt } from "../../../lib/cron.ts";
import { isSwarmError } from "../../../lib/errors.ts";
import { nameOf } from "../../../model/owner.ts";
import type { Fields } from "../../../proto/codec.ts";
import {
  DataOperationPhase as Phase,
  type DataOperation,
  type Service,
  type VolumeBackup,
} from "../../../proto/generated.ts";
import type { DataModules } from "../modules.ts";
import type { Operations } from "./operations.ts";
import { replicaVolumesOf } from "./replica-volumes.ts";

/** Clocks of managers may differ by this much without an extra backup. */
export const AHEAD_MS_MAX = 60_000;

/** Whether a backup is due. A last time in the future was read from a clock that was ahead, and does not delay it. */
export function isDue(rule: VolumeBackup, lastMs: number, nowMs: number): boolean {
  return lastMs > nowMs + AHEAD_MS_MAX || nextRunAt(rule, lastMs) <= nowMs;
}

export function backupOf(service: Service): Fields<DataOperation> {
  return {
    kind: "backup",
    backup: { doneSlots: [] },
    subject: nameOf(service),
    serviceId: service.id,
  };
}

export async function runBackupSchedules(
  operations: Operations,
  { store, clock, log }: DataModules,
  signal: AbortSignal,
): Promise<void> {
  /** Since when this leader has seen each service with its schedule. */
  let sinceMs = new Map<string, number>();
  for (;;) {
    await sleep(clock, CLOCK_LOOK_MS, signal);
    const scheduled = [...store.view.service.all()].filter(({ spec }) => spec?.volumeBackup);
    const known = sinceMs;
    sinceMs = new Map(
      scheduled.map(({ id, meta }) => [id, known.get(id) ?? meta?.updatedAtMs ?? clock.now()]),
    );
    const latest = new Map<string, DataOperation>();
    for (const one of operations.table.all())
      if (one.kind === "backup" && isLater(one, latest.get(one.serviceId)))
        latest.set(one.serviceId, one);
    for (const service of scheduled) {
      const rule = service.spec?.volumeBackup;
      const last = latest.get(service.id);
      const lastMs =
        last?.dueAtMs ?? service.backupStatus?.triedAtMs ?? sinceMs.get(service.id) ?? 0;
      if (!rule || last?.phase === Phase.RUNNING || !isDue(rule, lastMs, clock.now())) continue;
      // One that was created stopped has no data yet.
      if (service.spec?.stopped && replicaVolumesOf(store.view, service).length === 0) continue;
      await operations.begin(backupOf(service), signal).catch((error: unknown) => {
        if (signal.aborted || !isSwarmError(error) || error.code === "not-leader") throw error;
        log.warn(
          { serviceId: service.id, reason: error.message },
          "a backup that is due has not begun",
        );
      });
    }
  }
}

/** By the versions in the store, which no clock affects. Operations that are not stored are listed in their order. */
function isLater(one: DataOperation, other: DataOperation | undefined): boolean {
  return (one.meta?.version?.index ?? Infinity) >= (other?.meta?.version?.index ?? 0);
}
