/** Which backups of services are due. */
import { isDue } from "../../../lib/schedule.ts";
import { nameOf } from "../../../model/owner.ts";
import {
  DataOperationPhase as Phase,
  type DataOperation,
  type Service,
} from "../../../proto/generated.ts";
import type { DataModules } from "../modules.ts";
import { replicaVolumesOf } from "./replica-volumes.ts";
import type { Run } from "./schedule-loop.ts";

export function backupOf(service: Service): Run {
  return {
    kind: "backup",
    backup: { doneSlots: [] },
    subject: nameOf(service),
    serviceId: service.id,
  };
}

/** Since when each leader has seen each service with its schedule. */
const seen = new WeakMap<DataModules, ReadonlyMap<string, number>>();

export function* dueBackups(all: readonly DataOperation[], modules: DataModules): Iterable<Run> {
  const { store, clock } = modules;
  const scheduled = [...store.view.service.all()].filter(({ spec }) => spec?.volumeBackup);
  const known = seen.get(modules);
  const sinceMs = new Map(
    scheduled.map(({ id, meta }) => [id, known?.get(id) ?? meta?.updatedAtMs ?? clock.now()]),
  );
  seen.set(modules, sinceMs);
  const latest = new Map<string, DataOperation>();
  for (const one of all)
    if (one.kind === "backup" && isLater(one, latest.get(one.serviceId)))
      latest.set(one.serviceId, one);
  for (const service of scheduled) {
    const rule = service.spec?.volumeBackup;
    const last = latest.get(service.id);
    const lastMs = last?.dueAtMs ?? service.backupStatus?.triedAtMs ?? sinceMs.get(service.id);
    if (!rule || last?.phase === Phase.RUNNING || !isDue({ rule, lastMs }, clock.now())) continue;
    // One that was created stopped has no data yet.
    if (service.spec?.stopped && replicaVolumesOf(store.view, service).length === 0) continue;
    yield backupOf(service);
  }
}

/** By the versions in the store, which no clock affects. Operations that are not stored are listed in their order. */
function isLater(one: DataOperation, other: DataOperation | undefined): boolean {
  return (one.meta?.version?.index ?? Infinity) >= (other?.meta?.version?.index ?? 0);
}
