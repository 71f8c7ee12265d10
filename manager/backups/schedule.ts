/** Which backups of services are due. */
import { nameOf } from "../../model/owner.ts";
import {
  DataOperationPhase as Phase,
  type DataOperation,
  type Service,
} from "../../proto/generated.ts";
import type { DataModules } from "../volumes/modules.ts";
import { Coverage, ruleOf } from "../store/backup-coverage.ts";
import type { Run } from "./schedule-loop.ts";
import type { Isolation } from "../store/isolation.ts";

/** @param requestedBy "user" or "team" for a manual backup, and empty for a scheduled one */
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
  const { view } = store;
  const scheduled = [...view.service.all()].filter((service) => ruleOf(view, service));
  const coverage = new Coverage(view);
  const needsBackup = (service: Service): boolean => {
    const isOwn = Boolean(service.spec?.volumeBackup);
    const last = latest.get(service.id);
    if (last?.phase === Phase.RUNNING) return false;
    // Do not replace a backup that is still queued. It would lose its place, and the end of a long queue would never run.
    if (!isOwn && last?.phase === Phase.WAITING && last.attempts === 0 && last.error === "")
      return false;
    const lastMs = last?.dueAtMs ?? service.backupStatus?.triedAtMs;
    if (coverage.dueAtMs(service, lastMs, clock.now()) > clock.now()) return false;
    // Skip a service without volumes to back up, unless it has its own schedule and is not stopped. Most services under
    // the swarm's schedule have none.
    return (isOwn && !service.spec?.stopped) || coverage.setsOf(service).length > 0;
  };
  // Find all due services before yielding the first, because the store changes while the caller begins each backup.
  yield* scheduled
    .filter((service) => isolation.attempt(service.id, () => needsBackup(service)))
    .map((service) => backupOf(service));
}

/** Compares by store version, which a wrong clock cannot affect. */
function isLater(one: DataOperation, other: DataOperation | undefined): boolean {
  return (one.meta?.version?.index ?? 0) >= (other?.meta?.version?.index ?? 0);
}
