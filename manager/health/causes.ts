/**
 * Decides which finding is only a consequence of which other. If that is uncertain, no cause is named, so both are
 * shown.
 */
import { isDeepStrictEqual } from "node:util";
import {
  hasFailed,
  isWanted,
  serviceName,
  slotsOf,
  tasksByService,
} from "../../contract/views/swarm.ts";
import { dataNodeOf, localDirectories, localVolumes } from "../../contract/views/volumes.ts";
import type { FindingCode } from "../../contract/api/finding-codes.ts";
import type { Service } from "../../contract/api/service-types.ts";
import type { Finding } from "../../contract/api/skep-types.ts";
import type { Task } from "../../contract/api/types.ts";
import { ruleOf } from "../../contract/node-conditions.ts";
import { groupBy } from "../../lib/group-by.ts";
import type { Facts } from "./facts.ts";

/** What keeps a service from running, the most specific first. */
export const OUTAGES: readonly FindingCode[] = [
  "restore-unfinished",
  "job-failed",
  "tasks-failing",
  "tasks-unscheduled",
  "task-on-down-node",
  "dependency-unmet",
  "update-paused",
  "service-exited",
  "task-not-ready",
  "tasks-missing",
];

/** For a finding about a service, the findings about the same service that explain it. */
const WITHIN_SERVICE: Readonly<Record<string, readonly FindingCode[]>> = {
  "tasks-missing": ["update-paused"],
  "task-not-ready": ["tasks-failing", "update-paused"],
  "site-unanswered": ["tasks-failing", "update-paused"],
  "site-redirect-late": ["tasks-failing", "update-paused"],
  "site-handover": OUTAGES,
  "volume-backup-overdue": ["volume-backup-failed"],
  "volume-backup-warning": ["volume-backup-failed"],
};

/** The node on which a slot with these tasks last ran, or for whose data it waits. */
export function lastNodeOf(tasks: readonly Task[]): string | undefined {
  return tasks.map((task) => task.NodeID || dataNodeOf(task)).findLast(Boolean);
}

const imageOf = ({ Spec }: Task): string => Spec.ContainerSpec?.Image ?? "";

/** Returns a function that names the direct cause of one of `findings`. */
export function causesAmong(
  findings: readonly Finding[],
  facts: Facts,
): (finding: Finding) => Finding | undefined {
  const { services = [], tasks = [], nodes = [], times = [] } = facts;
  const about = groupBy(findings, ({ Subject }) => Subject.ID);
  const byId = new Map(services.map((service) => [service.ID, service]));
  const named = new Map(services.map((service) => [serviceName(service), service]));
  const tasksOf = tasksByService(tasks);
  const taskOf = new Map(tasks.map((task) => [task.ID, task]));
  const shownBy = ({ TaskID = "" }: Finding): Task | undefined => taskOf.get(TaskID);

  function found(id: string | undefined, codes: readonly FindingCode[]): Finding | undefined {
    const all = (id && about.get(id)) || [];
    return codes.flatMap((code) => all.filter(({ Code }) => Code === code))[0];
  }
  /**
   * The finding that keeps a node from taking tasks, such as a full disk or a failed engine. Of several, the last is
   * preferred, because it is the node's own report.
   */
  function blockerOn(nodeId: string | undefined): Finding | undefined {
    return ((nodeId && about.get(nodeId)) || []).findLast(
      ({ Code, Level }) => Level === "broken" && ruleOf(Code)?.effect.startsWith("no-"),
    );
  }
  const usable = nodes.filter(
    ({ Spec, Status }) => Spec.Availability === "active" && Status.State === "ready",
  );
  const blockerOfAll = usable.every(({ ID }) => blockerOn(ID))
    ? blockerOn(usable[0]?.ID)
    : undefined;

  /**
   * Whether the service needs its own finding besides that of its node: it may start elsewhere without its data, or its
   * constraints keep it from moving with the data.
   */
  function needsOwnAdvice({ Spec, ServiceStatus }: Service): boolean {
    if (ServiceStatus?.Waits) return Boolean(Spec.TaskTemplate.Placement?.Constraints?.length);
    return localVolumes(Spec).length + localDirectories(Spec).length > 0;
  }

  function ofNode(finding: Finding, service: Service): Finding | undefined {
    const own = tasksOf.get(service.ID) ?? [];
    const homes = own.filter(isWanted).map(dataNodeOf);
    const away = homes.map((id) => found(id, ["node-away"])).find(Boolean);
    const task = shownBy(finding);
    switch (finding.Code) {
      case "task-on-down-node":
        return needsOwnAdvice(service) ? undefined : away;
      case "tasks-unscheduled": {
        const isPinned = service.Spec.TaskTemplate.Placement?.Constraints?.length;
        const slot = slotsOf(own).find((one) => task && one.tasks.includes(task));
        const home = isPinned ? lastNodeOf(slot?.tasks ?? []) : task && dataNodeOf(task);
        const down = needsOwnAdvice(service) ? undefined : found(home, ["node-away"]);
        return down ?? blockerOn(home) ?? blockerOfAll;
      }
      case "tasks-failing": {
        const isOnlyThere = own.filter(hasFailed).every(({ NodeID }) => NodeID === task?.NodeID);
        return isOnlyThere ? blockerOn(task?.NodeID) : undefined;
      }
      case "image-unreachable": {
        const image = service.Spec.TaskTemplate.ContainerSpec?.Image;
        const holders = facts.keptImages?.find(({ Image }) => Image === image)?.NodeIDs ?? [];
        const causes = holders.map((id) => found(id, ["node-away"]));
        return causes.every(Boolean) ? causes[0] : undefined;
      }
      case "volume-backup-failed": {
        // Blame the absent node only if the backup was tried after the node went away.
        const since = times.find(({ ID }) => ID === away?.Subject.ID)?.StateSince ?? "";
        if (Date.parse(service.BackupStatus?.TriedAt ?? "") >= Date.parse(since)) return away;
        return homes.map(blockerOn).find(Boolean) ?? blockerOfAll;
      }
      default:
        return undefined;
    }
  }

  function ofDependency(finding: Finding, service: Service): Finding | undefined {
    const { Code } = finding;
    const isHeld =
      Code === "dependency-unmet" ||
      (Code === "update-paused" && service.UpdateStatus?.HeldByDependency);
    // A missing dependency explains a task that fails or is not ready, but not one that is rejected. A dependency that
    // only has to complete is no longer needed by a running task.
    const isFailing =
      Code === "task-not-ready" ||
      (Code === "tasks-failing" && shownBy(finding)?.Status.State === "failed");
    return (service.ServiceStatus?.Dependencies ?? [])
      .filter(({ Met, Condition }) => !Met && (isHeld || (isFailing && Condition !== "completed")))
      .map(({ Service: name }) => found(named.get(name)?.ID, OUTAGES))
      .find((cause) => cause && (isHeld || cause.Level === "broken"));
  }

  /**
   * Groups the findings whose tasks were rejected with the same image and error, as is common among the services of a
   * project. The first counts as the cause of the others.
   */
  const rejections = groupBy(findings, (finding) => {
    const task = finding.Code === "update-rolled-back" ? undefined : shownBy(finding);
    return task?.Status.State === "rejected" && `${imageOf(task)} ${task.Status.Err}`;
  });
  rejections.delete(false);
  const firstRejection = new Map(
    [...rejections.values()].flatMap((all) => all.map((one) => [one, all[0]] as const)),
  );
  function ofImage(finding: Finding): Finding | undefined {
    const first = firstRejection.get(finding);
    if (first !== finding) return first;
    const lacking = found(finding.Subject.ID, ["image-missing", "image-unreachable"]);
    // If the finding about the image is only a note, it concerns the image of the previous spec, and so explains
    // nothing.
    return lacking?.Level === "note" ? undefined : lacking;
  }

  /**
   * Failing tasks explain a rollback only if they have the spec that was rolled back, and not the one that returned. If
   * the update names no failed task, they must have failed before the rollback ended.
   */
  function ofRollback(finding: Finding, { UpdateStatus }: Service): Finding | undefined {
    if (finding.Code !== "update-rolled-back") return undefined;
    const failing = found(finding.Subject.ID, ["tasks-failing"]);
    const [failed, last] = [shownBy(finding), failing && shownBy(failing)];
    const isCause = failed
      ? isDeepStrictEqual(failed.Spec, last?.Spec)
      : Date.parse(last?.Status.Timestamp ?? "") <= Date.parse(UpdateStatus?.CompletedAt ?? "");
    return isCause ? failing : undefined;
  }

  /**
   * Groups findings about left-behind volumes by their advice. Replicas that share a volume leave it together, and one
   * command resolves them all.
   */
  const adviceOf = ({ Evidence, Next }: Finding): string => `${Evidence}\n${Next}`;
  const leavers = groupBy(
    findings.filter(({ Code }) => Code === "volumes-left-behind"),
    adviceOf,
  );

  return (finding) => {
    const { Code, Subject } = finding;
    const first = Code === "volumes-left-behind" && leavers.get(adviceOf(finding))?.[0];
    if (first && first !== finding) return first;
    if (Code === "disk-full" || Code === "disk-pressure") {
      const disks = about.get(Subject.ID)?.filter((one) => one.Code === "disk-full") ?? [];
      const full = disks.findLast(({ Level }) => Level === "broken");
      return full === finding ? undefined : full;
    }
    const service = byId.get(Subject.ID);
    if (!service) return undefined;
    if (Code === "proxy-failing") return found(facts.proxy?.ServiceID, OUTAGES);
    return (
      ofNode(finding, service) ??
      ofDependency(finding, service) ??
      ofImage(finding) ??
      ofRollback(finding, service) ??
      found(service.ID, WITHIN_SERVICE[Code] ?? [])
    );
  };
}
