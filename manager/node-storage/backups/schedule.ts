/** Which backups of services are due. */
import { isDue } from "../../../lib/schedule.ts";
import { scheduleSetAtMs } from "../../../model/backup-schedule.ts";
import { nameOf } from "../../../model/owner.ts";
import {
  DataOperationPhase as Phase,
  type DataOperation,
  type Service,
} from "../../../proto/generated.ts";
import type { DataModules } from "../modules.ts";
import { replicaVolumesOf } from "./replica-volumes.ts";
import type { Run } from "./schedule-loop.ts";
import type { Isolation } from "../../store/isolation.ts";

/** @param requestedBy as in `StoredBackup` */
export function backupOf(service: Service, requestedBy: string = ""): Run {
  return {
    kind: "backup",
    backup: { doneSlots: [], requestedBy },
    subject: nameOf(service),
    serviceId: service.id,
  };
}

export function* dueBackups(
  all: readonly DataOperation[],
  { store, clock }: Pick<DataModules, "store" | "clock">,
  isolation: Isolation,
): Iterable<Run> {
  const latest = new Map<string, DataOperation>();
  for (const one of all)
    if (one.kind === "backup" && isLater(one, latest.get(one.serviceId)))
      latest.set(one.serviceId, one);
  const scheduled = [...store.view.service.all()].filter(({ spec }) => spec?.volumeBackup);
  const needsBackup = (service: Service): boolean => {
    const rule = service.spec?.volumeBackup;
    const last = latest.get(service.id);
    if (!rule || last?.phase === Phase.RUNNING) return false;
    const lastMs = last?.dueAtMs ?? service.backupStatus?.triedAtMs;
    if (!isDue({ rule, lastMs, setAtMs: scheduleSetAtMs(service) }, clock.now())) return false;
    // One that was created stopped has no data yet.
    return !service.spec?.stopped || replicaVolumesOf(store.view, service).length > 0;
  };
  for (const service of scheduled)
    if (isolation.attempt(service.id, () => needsBackup(service))) yield backupOf(service);
}

/** By the versions in the store, which no clock affects. Operations that are not stored are listed in their order. */
function isLater(one: DataOperation, other: DataOperation | undefined): boolean {
  return (one.meta?.version?.index ?? Infinity) >= (other?.meta?.version?.index ?? 0);
}
