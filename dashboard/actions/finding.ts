import { neededBy } from "../../contract/views/dependencies.ts";
import { mayGoBack } from "../../contract/views/rollback-target.ts";
import { isStopped } from "../../contract/views/stopped.ts";
import { serviceName, type Swarm } from "../../contract/views/swarm.ts";
import { localVolumes } from "../../contract/views/volumes.ts";
import type { FindingCode } from "../../contract/api/finding-codes.ts";
import type { Service } from "../../contract/api/service-types.ts";
import type { Finding } from "../../contract/api/skep-types.ts";
import type { Action } from "./action.ts";
import { backUpNow, restoreLatest } from "./backup.ts";
import { start } from "./intent.ts";
import { addNode, drain, retireActions } from "./node.ts";
import { editEnvironment, restartOrStart, rollBack, rolloutActions, scale } from "./service.ts";

/** The findings whose cause a service's log may show. */
const IN_LOG: readonly FindingCode[] = [
  "job-failed",
  "run-failed",
  "service-exited",
  "sidecar-failing",
  "site-redirect-late",
  "site-unanswered",
  "task-not-ready",
  "tasks-failing",
  "tasks-missing",
  "update-paused",
  "update-rolled-back",
];

export function isExplainedByLog({ Code, Subject }: Finding): boolean {
  return Subject.Kind === "service" && IN_LOG.some((code) => code === Code);
}

function stoppedDependencies({ Spec }: Service, { services }: Swarm): readonly Service[] {
  return services.filter((one) => neededBy(Spec).includes(serviceName(one)) && isStopped(one.Spec));
}

export function findingActions({ Code, Subject, Next }: Finding, swarm: Swarm): readonly Action[] {
  const service = swarm.services.find(({ ID }) => ID === Subject.ID);
  const node = swarm.nodes.find(({ ID }) => ID === Subject.ID);
  // Offer no rollback without an update status: the previous spec may be a bad release, because starting a stopped
  // service erases the status that says it was rolled back.
  const back = service?.UpdateStatus && mayGoBack(service) ? [rollBack(service)] : [];
  switch (Code) {
    case "update-waits":
    case "update-paused":
      return service ? rolloutActions(service) : [];
    case "job-failed":
    case "service-exited":
      return service ? [restartOrStart(service)] : [];
    case "task-not-ready":
    case "sidecar-failing":
      return service ? [...back, restartOrStart(service)] : [];
    case "dependency-unmet":
      return service
        ? stoppedDependencies(service, swarm).map((one) => ({
            ...start(one),
            label: `Start ${serviceName(one)}`,
          }))
        : [];
    case "volume-backup-not-copied":
      return service && Next.startsWith("swarm backup create") ? [backUpNow(service)] : [];
    case "volume-backup-failed":
    case "volume-backup-overdue":
    case "volume-backup-lost":
      return service ? [backUpNow(service)] : [];
    case "restore-unfinished":
      // Offer no restore if the finding advises an undo or a restore to an earlier time. Restoring the latest backup is
      // no substitute for those.
      return service && !Next.includes(" --") && !Next.includes("project/")
        ? [restoreLatest(service, service.HalfRestoredSlots?.[0] ?? 0)]
        : [];
    case "volume-deleted":
      // Only with one replica: any others have sound data, which a restore of the service would replace too.
      return service?.Spec.Mode?.Replicated?.Replicas === 1 ? [restoreLatest(service, 0)] : [];
    case "tasks-failing":
      return service ? [...back, editEnvironment(service)] : [];
    case "tasks-unscheduled":
      if (!service?.Spec.Mode?.Replicated || localVolumes(service.Spec).length > 0) return back;
      return [...back, scale(service)];
    case "node-away":
      return node?.Status.State === "down" ? retireActions(node, swarm) : [];
    case "disk-failing":
    case "engine-failing":
      return node && node.Spec.Availability !== "drain" ? [drain(node)] : [];
    case "quorum-at-risk":
      return [addNode(swarm, "manager")];
    default:
      return [];
  }
}
