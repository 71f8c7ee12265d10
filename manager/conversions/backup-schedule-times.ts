/**
 * A service's backup schedule counts from its last backup, or from when it was set. Releases before 0.6.0 did not store the
 * latter, so the service's last update stands in for it. Otherwise a service without a backup would be due at once.
 */
import type { Service } from "../../proto/generated.ts";
import type { Conversion } from "./conversion.ts";

function lacksTime({ spec, backupScheduleSetAtMs, backupStatus }: Service): boolean {
  return Boolean(spec?.volumeBackup) && backupScheduleSetAtMs === 0 && !backupStatus;
}

export const backupScheduleTimes: Conversion = {
  name: "backup schedules",
  kind: "service",
  pending: (view) => [...view.service.all()].filter(lacksTime).map(({ id }) => id),
  convert(tx, id) {
    const service = tx.view.service.get(id);
    if (!service || !lacksTime(service)) return;
    tx.update("service", { ...service, backupScheduleSetAtMs: service.meta?.updatedAtMs ?? 0 });
  },
};
