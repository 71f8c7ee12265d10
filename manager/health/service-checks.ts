import { waitsForUser } from "../../contract/views/rollout.ts";
import { hasEnded, isUpdating } from "../../contract/views/lifecycle.ts";
import { dependencyText, stackOf } from "../../contract/views/stacks.ts";
import {
  hasFailed,
  isJob,
  isUnplaced,
  isWanted,
  nodeName,
  reasonOf,
  serviceName,
  slotsOf,
  tasksByService,
  type Slot,
} from "../../contract/views/swarm.ts";
import { failedSidecar } from "../../contract/views/task-containers.ts";
import { placeOf } from "../../contract/views/task-place.ts";
import { humanDuration } from "../../lib/ago.ts";
import { SLOTS_SHOWN_MAX } from "../../contract/api/extensions.ts";
import type { Service } from "../../contract/api/service-types.ts";
import type { KnownFinding } from "../../contract/api/skep-types.ts";
import type { StackRelease } from "../../contract/api/stack-record-types.ts";
import type { Site } from "../../contract/sites/site-types.ts";
import type { Task } from "../../contract/api/types.ts";
import { localDirectories, localVolumes } from "../../contract/views/volumes.ts";
import { DETACHED_LABEL, FILES_OF_LABEL, WAITS_FOR_LABEL } from "../../contract/api/labels.ts";
import { namesText } from "../../lib/counted.ts";
import { groupBy } from "../../lib/group-by.ts";
import { shellWord } from "../../lib/words.ts";
import { aboutService, type Check } from "./check.ts";
import {
  changedAt,
  failedInRun,
  failingSlots,
  isFirstStart,
  isPlannedStart,
  isRecentRollback,
  OF_STARTS,
  type Failures,
} from "./failures.ts";
import { hasNeverConnected } from "./node-checks.ts";
import { neededBy } from "../../contract/views/dependencies.ts";
import { completedOf, exposureOf } from "../../contract/views/completion.ts";
import { isStopped, wantsNoTasks } from "../../contract/views/stopped.ts";
import { updateStateText } from "../../contract/views/state-texts.ts";

/** A service that exits with 0 after a longer time was probably a server. */
const ONE_SHOT_MS_MAX = 3_600_000;

/** For this long, a replica that a backup or restore has stopped does not count as missing. */
const BRIEF_STOP_MS = 60_000;

/** A service with the slots that need attention. */
interface Examined {
  /** How many of its replicas are not expected to run: an operation on volumes has stopped them briefly, or their node is joining. */
  readonly excused: number;
  readonly service: Service;
  readonly name: string;
  /** The name, quoted for a shell. */
  readonly word: string;
  readonly slots: readonly Slot[];
  /** Names of the nodes that are down, by id. */
  readonly down: ReadonlyMap<string, string>;
  /** The names of all services. */
  readonly names: ReadonlySet<string>;
  /** The names of the services that another service depends on. */
  readonly needed: ReadonlySet<string>;
  /** Its sites that are down for lack of a ready task. */
  readonly downSites: readonly Site[];
  /** The latest release (deployment or rollback) of its stack, and the services of that stack. */
  readonly release: StackRelease | undefined;
  readonly siblings: readonly Service[];
  readonly now: number;
}

/** A finding about a service. Without a level, it is broken if none of the service's tasks runs. */
type Found = Omit<KnownFinding, "Subject" | "Level"> & Partial<Pick<KnownFinding, "Level">>;

const counted = (count: number): string => (count >= SLOTS_SHOWN_MAX ? "many" : String(count));

function since(task: Task, now: number): string {
  return `${humanDuration(now - changedAt(task)).toLowerCase()} ago`;
}

function failedRun({ service, name, word, slots, now }: Examined): Found | undefined {
  const task = isJob(service) ? failedInRun(service, slots) : undefined;
  return (
    task && {
      Code: "job-failed",
      Cause: `the last run of job ${name} failed`,
      Evidence: `${reasonOf(task) || "no reason was reported"} (${since(task, now)})`,
      Next: causeCommand(task, word),
      TaskID: task.ID,
    }
  );
}

/** Reports a failed one-off run (`compose run`), which is never repeated. A detached one is kept for its logs. */
function failedCommand({ name, word, slots, now }: Examined): Found | undefined {
  const task = slots.flatMap(({ tasks }) => tasks).find(hasFailed);
  return (
    task && {
      Code: "run-failed",
      Cause: `the one-off run ${name} has failed`,
      Evidence: `${reasonOf(task) || "no reason was reported"} (${since(task, now)}). It stays until you remove it with swarm service rm ${word}`,
      Next: causeCommand(task, word),
      TaskID: task.ID,
    }
  );
}

/**
 * Reports a detached one-off run whose task was stopped, as by a drain, or lost with its node. That task may have been
 * pruned from the history.
 */
function cutOffCommand({ service, name, word, slots, now }: Examined): Found | undefined {
  if (!service.Spec.Labels?.[DETACHED_LABEL] || service.ServiceStatus?.RunningTasks)
    return undefined;
  const isWell = (slot: Slot): boolean =>
    isFirstStart(slot, now) ||
    slot.tasks.some(({ Status }) => Status.State === "running" || Status.State === "complete");
  if (slots.some(isWell)) return undefined;
  return {
    Code: "run-failed",
    Cause: `the one-off run ${name} was stopped before it ended`,
    Evidence: `its work may be half done, and it is not repeated. It stays until you remove it with swarm service rm ${word}`,
    Next: `swarm service ps ${word}`,
  };
}

/** The command that shows why a task failed. A rejected task has never run, so it has no log. */
function causeCommand({ ID, Status }: Task, word: string): string {
  return Status.State === "rejected" ? `swarm task why ${ID}` : `swarm logs --tail 20 ${word}`;
}

function failing({ name, word, now }: Examined, found: readonly Failures[]): Found | undefined {
  const [latest] = found;
  if (!latest) return undefined;
  const times = latest.times === 1 ? "once" : `${latest.times} times`;
  return {
    Code: "tasks-failing",
    Cause: `service ${name} keeps failing${found.length === 1 ? "" : ` in ${counted(found.length)} slots`}`,
    Evidence: `${reasonOf(latest.last) || "no reason was reported"} (${times}, last ${since(latest.last, now)})`,
    Next: causeCommand(latest.last, word),
    TaskID: latest.last.ID,
  };
}

function unplaced({ name, word, slots }: Examined): Found | undefined {
  const waiting = slots
    .flatMap(({ tasks }) => tasks.at(-1) ?? [])
    .filter((task) => isUnplaced(task) && reasonOf(task) !== "");
  const [first] = waiting;
  const count = waiting.length === 1 ? "1 task" : `${counted(waiting.length)} tasks`;
  return (
    first && {
      Code: "tasks-unscheduled",
      Cause: `${count} of service ${name} cannot be scheduled`,
      Evidence: reasonOf(first),
      Next: `swarm task why ${word}`,
      TaskID: first.ID,
    }
  );
}

/** Reports a replica that waits for its data. The reason and the advice come from the service's status. */
function awaiting({ service, name, slots }: Examined): Found | undefined {
  const [wait, ...others] = service.ServiceStatus?.Waits ?? [];
  if (!wait) return undefined;
  const task = slots.flatMap(({ tasks }) => tasks).find(({ ID }) => ID === wait.TaskID);
  const data = [...wait.Volumes, ...wait.Directories].join(", ");
  const isShared = wait.Cause === "shared-storage";
  const evidence = [
    isShared
      ? "two writers would damage its data"
      : `it does not start ${data ? `without its files in ${data}` : "on another node"}`,
    others.length > 0 && `So far, ${counted(others.length + 1)} replicas wait`,
    ...wait.Alternatives,
  ];
  const ofData = task?.NodeID ? "task-on-down-node" : "tasks-unscheduled";
  return {
    Code: isShared ? "task-held" : ofData,
    Cause: `${name}.${wait.Slot} waits for ${wait.Reason}`,
    Evidence: evidence.filter(Boolean).join(". "),
    Next: wait.Next,
    TaskID: wait.TaskID,
  };
}

function held({ service, name, slots, names }: Examined): Found | undefined {
  const unmet = service.ServiceStatus?.Dependencies?.find(({ Met }) => !Met);
  const isHeld = slots.some(({ tasks }) => tasks.some(({ Waiting }) => Waiting === "dependency"));
  if (!unmet || !isHeld) return undefined;
  return {
    Code: "dependency-unmet",
    // A dependency that does not exist will never start, so this wait does not end by itself.
    ...(!names.has(unmet.Service) && { Level: "broken" }),
    Cause: `service ${name} cannot start`,
    Evidence: `it ${dependencyText(unmet)}`,
    Next: `swarm service ps ${shellWord(unmet.Service)}`,
  };
}

/**
 * Reports a drain, update or failover that the stop rule (model/stop-rule.ts) delays to protect data or availability.
 * The task's reason includes a command, if one helps.
 */
function ruled({ name, word, slots }: Examined): Found | undefined {
  const task = slots
    .flatMap(({ tasks }) => tasks)
    .find((one) => isWanted(one) && one.Labels?.[WAITS_FOR_LABEL]);
  return (
    task && {
      Code: "task-held",
      Cause: `the replacement of ${name}.${placeOf(task)} waits`,
      Evidence: task.Labels?.[WAITS_FOR_LABEL] ?? "",
      Next: `swarm service ps ${word}`,
      TaskID: task.ID,
    }
  );
}

function stranded(examined: Examined): Found | undefined {
  const { service, name, slots, down } = examined;
  // A global service's task cannot run on another node.
  if (service.Spec.Mode?.Global) return undefined;
  const task = slots
    .flatMap(({ tasks }) => tasks)
    .find((one) => isWanted(one) && down.has(one.NodeID ?? ""));
  if (!task) return undefined;
  const node = down.get(task.NodeID ?? "") ?? "";
  const found = {
    Code: "task-on-down-node",
    Cause: `${name}.${placeOf(task)} is on node ${node}, which is down`,
  } as const;
  if (isOneOffRun(service))
    return {
      ...found,
      Evidence: "a one-off run is not repeated elsewhere",
      Next: "start that node",
    };
  const data = [...localVolumes(service.Spec), ...localDirectories(service.Spec)].join(", ");
  const Evidence = `it is replaced when its grace period is over${data && `, without its data in ${data}`}`;
  return {
    ...found,
    Evidence,
    Next: `if that machine is off, replace it now: swarm node evict ${shellWord(node)}`,
  };
}

/**
 * Reports a stopped service with a task on a node that is down. The node may only be cut off, and then keeps running
 * the task.
 */
function unconfirmedStop(
  service: Service,
  tasks: readonly Task[],
  down: Examined["down"],
): KnownFinding | undefined {
  if (!wantsNoTasks(service.Spec)) return undefined;
  const task = tasks.find((one) => !hasEnded(one) && down.has(one.NodeID ?? ""));
  const node = down.get(task?.NodeID ?? "");
  if (!task || node === undefined) return undefined;
  return {
    Code: "task-on-down-node",
    Level: "warning",
    Subject: aboutService(service),
    Cause: `service ${serviceName(service)} is stopped, but may still run on node ${node}, which is down`,
    Evidence: "a node that is only cut off keeps its tasks, and stops them when it is back",
    Next: `start or reconnect node ${node}`,
    TaskID: task.ID,
  };
}

function unready({ name, slots, down }: Examined): Found | undefined {
  const [task, ...others] = slots
    .flatMap(({ tasks }) => tasks)
    .filter((one) => one.NotReady && isWanted(one) && !down.has(one.NodeID ?? ""));
  if (!task?.NotReady) return undefined;
  const many = `${counted(others.length + 1)} tasks of service ${name} are not ready, and get`;
  const subject = others.length > 0 ? many : `${name}.${placeOf(task)} is not ready, and gets`;
  return {
    Code: "task-not-ready",
    Cause: `${subject} no new connections`,
    Evidence: task.NotReady,
    Next: `swarm task logs ${task.ID}`,
    TaskID: task.ID,
  };
}

/** A sidecar that is not essential leaves its task ready, so no other finding shows its failures. */
function failingSidecar({ name, slots, down }: Examined): Found | undefined {
  for (const task of slots.flatMap(({ tasks }) => tasks)) {
    const sidecar = failedSidecar(task);
    if (!sidecar?.Err || !isWanted(task) || down.has(task.NodeID ?? "")) continue;
    return {
      Code: "sidecar-failing",
      Level: "warning",
      Cause: `${name}.${placeOf(task)} runs without its sidecar ${sidecar.Name}`,
      Evidence: sidecar.Err,
      Next: `swarm task logs --container ${shellWord(sidecar.Name)} ${task.ID}`,
      TaskID: task.ID,
    };
  }
  return undefined;
}

/** A service that was meant to keep running, and has exited with 0. Its restart policy does not start it again. */
function exited({ service, name, word, slots, now, needed }: Examined): Found | undefined {
  if (completedOf(service) === 0) return undefined;
  const exposure = exposureOf(service.Spec);
  const ranMs = (task: Task): number => changedAt(task) - Date.parse(task.CreatedAt);
  const task = slots
    .flatMap(({ tasks }) => tasks.at(-1) ?? [])
    .find((one) => one.Status.State === "complete" && ranMs(one) > ONE_SHOT_MS_MAX);
  const ran =
    task && `it ran for ${humanDuration(ranMs(task)).toLowerCase()}, until ${since(task, now)}`;
  const evidence = exposure ? `it has ${exposure}` : ran;
  if (!evidence) return undefined;
  return {
    Code: "service-exited",
    ...(!exposure && { Level: needed.has(name) ? "warning" : "note" }),
    Cause: `service ${name} has exited with 0, and is not started again`,
    Evidence: `${evidence}. To keep it running, give it "restart: always" in its Compose file`,
    Next: `swarm restart ${word}`,
    ...(task && { TaskID: task.ID }),
  };
}

function short({ service, name, word, excused }: Examined, isStarting: boolean): Found | undefined {
  const { RunningTasks: running = 0, DesiredTasks: wanted = 0 } = service.ServiceStatus ?? {};
  // Jobs do not run all the time, and a backup or restore stops replicas on purpose.
  if (isJob(service) || running + excused + completedOf(service) >= wanted) return undefined;
  const update = updateStateText(service);
  const starting = isUpdating(service) ? "is being updated" : "is starting";
  return {
    Code: "tasks-missing",
    Cause: `service ${name} ${isStarting ? starting : "has too few running tasks"}`,
    Evidence: `${running} of ${wanted} run${update && `, its last update is ${update}`}`,
    Next: `swarm task why ${word}`,
  };
}

/**
 * Reports a service or site that is down although no other finding says why. A brief stop for a backup is reported only
 * if a site is down.
 */
function unserved(examined: Examined, isDown: boolean): Found | undefined {
  const { service, name, word, excused, downSites } = examined;
  const [site] = downSites;
  const wanted = (service.ServiceStatus?.DesiredTasks ?? 0) - completedOf(service);
  if (!site && !(isDown && wanted > 0 && excused === 0)) return undefined;
  const isHeld = Boolean(service.HeldSlots?.length);
  return {
    Code: "tasks-missing",
    Level: isHeld || isUpdating(service) ? "note" : "broken",
    Cause: `service ${name} ${isHeld ? "is stopped while its volumes are copied" : "has no ready task"}`,
    Evidence: site ? `${site.URL} is down` : `0 of ${wanted} are ready`,
    Next: `swarm service ps ${word}`,
  };
}

/**
 * If this service was rolled back while others of its stack run the new release, adds their names and the command that
 * rolls back the whole stack.
 */
function withWayBack(found: Found, { service, release, siblings }: Examined): Found {
  const isOfRelease = ({ UpdateStatus }: Service): boolean =>
    Date.parse(UpdateStatus?.StartedAt ?? "") >= Date.parse(release?.At ?? "");
  const ahead = siblings.filter(
    (one) => one.UpdateStatus?.State === "completed" && isOfRelease(one),
  );
  if (!service.UpdateStatus?.Failure || !isOfRelease(service) || ahead.length === 0) return found;
  return {
    ...found,
    Cause: `${found.Cause}, but ${namesText(ahead.map(serviceName))} ${ahead.length === 1 ? "runs" : "run"} the new release`,
    Next: `${found.Next}; to take the whole project back: swarm stack rollback ${shellWord(stackOf(service))}`,
  };
}

/** An update that needs a decision, or was rolled back. */
function update(examined: Examined): Found | undefined {
  const { service, name, word, release, now } = examined;
  const { State, Message: Evidence = "", CompletedAt = "" } = service.UpdateStatus ?? {};
  const goOn = `swarm service update --continue ${word}`;
  if (waitsForUser(service)) {
    const Cause = `the update of service ${name} waits for you`;
    return { Code: "update-waits", Level: "note", Cause, Evidence, Next: goOn };
  }
  if (State === "paused") {
    const Cause = `the update of service ${name} is paused`;
    return { Code: "update-paused", Cause, Evidence, Next: `swarm service update --abort ${word}` };
  }
  if (State === "rollback_paused") {
    const Cause = `the rollback of service ${name} is paused`;
    return { Code: "update-paused", Cause, Evidence, Next: goOn };
  }
  const { Failure, FailedTaskID: TaskID, ChangedSince } = service.UpdateStatus ?? {};
  // A failed update is reported until the next change, so that one that failed at night is still seen in the morning.
  const isLatest =
    Failure && !ChangedSince && !(Date.parse(release?.At ?? "") > Date.parse(CompletedAt));
  if (State !== "rollback_completed" || !(isLatest || isRecentRollback(service, now)))
    return undefined;
  const found: Found = {
    Code: "update-rolled-back",
    // The previous release serves, so nothing is broken now.
    Level: "note",
    Cause: `the update of service ${name} ${Failure ? "failed, and " : ""}was rolled back`,
    Evidence: Failure ?? Evidence,
    Next:
      TaskID && isRecentRollback(service, now)
        ? `swarm task logs ${TaskID}`
        : `swarm service history ${word}`,
    ...(TaskID && { TaskID }),
  };
  return withWayBack(found, examined);
}

/**
 * Whether the service is a one-off run, recognized by the label that shares another service's files. The job of an init
 * step may have that label too.
 */
function isOneOffRun({ Spec, StepOf }: Service): boolean {
  return Spec.Labels?.[FILES_OF_LABEL] !== undefined && StepOf === undefined;
}

function findingsOf(examined: Examined): readonly KnownFinding[] {
  const { service, slots, now } = examined;
  const isOneOff = isOneOffRun(service);
  const failures = failingSlots(service, slots, now);
  const failure = isOneOff
    ? (failedCommand(examined) ?? cutOffCommand(examined))
    : (failedRun(examined) ?? failing(examined, failures));
  const waits =
    awaiting(examined) ??
    ruled(examined) ??
    unplaced(examined) ??
    held(examined) ??
    stranded(examined);
  const ofUpdate = update(examined);
  // Merge the failure into the finding of the paused update, whose own message has only the id of a task that may be
  // gone.
  const explained: readonly (typeof failure)[] =
    failure && ofUpdate?.Code === "update-paused"
      ? [{ ...failure, ...ofUpdate, Evidence: `its tasks keep failing: ${failure.Evidence}` }]
      : [failure, ofUpdate];
  const { RunningTasks = 0, NotReadyTasks = 0, DesiredTasks = 0 } = service.ServiceStatus ?? {};
  // A task between two crashes does not count as serving. Otherwise the level of a crash loop would change with every
  // restart.
  const unreliable = failures.filter(({ isBetweenCrashes }) => isBetweenCrashes).length;
  const isServed = RunningTasks - NotReadyTasks > unreliable;
  const isDown = !isOneOff && !isJob(service) && !isServed && DesiredTasks > 0;
  // An update replaces tasks on purpose, and a global service starts one on a node that is back. That is no fault while others serve.
  const isPlanned = isUpdating(service) || service.Spec.Mode?.Global;
  const isStart = isPlanned && !isDown ? isPlannedStart : isFirstStart;
  const starts = slots.filter((slot) => isStart(slot, now)).length;
  // Only up to `SLOTS_SHOWN_MAX` slots of a service are listed, so no more starts than that can be counted.
  const isStarting = starts > 0 && starts >= Math.min(DesiredTasks - RunningTasks, SLOTS_SHOWN_MAX);
  const missing = waits ?? (failure || isOneOff ? undefined : short(examined, isStarting));
  const Subject = aboutService(service);
  const findings = [
    ...explained,
    missing,
    exited(examined),
    unready(examined),
    failingSidecar(examined),
  ].flatMap((found): readonly KnownFinding[] => {
    if (!found) return [];
    const isExpected = isStarting && NotReadyTasks === 0 && OF_STARTS.has(found.Code);
    const Level = isExpected ? "note" : isDown ? "broken" : "warning";
    return [{ Level, Subject, ...found }];
  });
  const isOutageTold = findings.some(
    ({ Code, Level }) => Level === "broken" || OF_STARTS.has(Code),
  );
  const outage = isOutageTold ? undefined : unserved(examined, isDown);
  return outage ? [...findings, { Level: "broken", Subject, ...outage }] : findings;
}

/** Finds services whose tasks fail, wait or are missing, and updates that need a user. */
export const services: Check = (facts) => {
  const { services: all, tasks, nodes = [], operations = [], nowMs: now } = facts;
  if (!all) return undefined;
  const byService = tasksByService(tasks ?? []);
  const down = new Map(
    nodes.filter(({ Status }) => Status.State === "down").map((node) => [node.ID, nodeName(node)]),
  );
  // Slots on nodes that have never connected are not reported: a global service already has a task there, and the node
  // has its own finding.
  const joining = new Set(nodes.filter(hasNeverConnected).map(({ ID }) => ID));
  const names = new Set(all.map(serviceName));
  const needed = new Set(all.flatMap(({ Spec }) => neededBy(Spec)));
  const replicas = operations.flatMap(({ Stopped = [] }) => Stopped);
  const downSites = groupBy(
    (facts.sites ?? []).filter(({ State, Stopped }) => State === "down" && !Stopped),
    ({ ServiceID }) => ServiceID,
  );
  const releases = new Map(facts.stacks?.map(({ Name, Releases }) => [Name, Releases.at(-1)]));
  const byStack = groupBy(all, stackOf);
  const findings = all.flatMap((service) => {
    const unconfirmed = unconfirmedStop(service, byService.get(service.ID) ?? [], down);
    if (unconfirmed) return unconfirmed;
    if (isStopped(service.Spec)) return [];
    const name = serviceName(service);
    const { slots = [], early = [] } = Object.groupBy(
      slotsOf(byService.get(service.ID) ?? []),
      ({ tasks: [first] }) => (joining.has(first?.NodeID ?? "") ? "early" : "slots"),
    );
    const hasEndedLongAgo = ({ tasks: own }: Slot): boolean => {
      const last = own.findLast(({ DesiredState }) => DesiredState === "shutdown");
      return last !== undefined && now - changedAt(last) > BRIEF_STOP_MS;
    };
    const long = slots.filter(hasEndedLongAgo).map(({ place }) => `${name}.${place}`);
    const stopped = replicas.filter(
      (one) => one.slice(0, one.lastIndexOf(".")) === name && !long.includes(one),
    ).length;
    return findingsOf({
      service,
      name,
      word: shellWord(name),
      slots,
      down,
      names,
      needed,
      excused: stopped + early.length,
      downSites: downSites.get(service.ID) ?? [],
      release: releases.get(stackOf(service)),
      siblings: byStack.get(stackOf(service)) ?? [],
      now,
    });
  });
  return { passed: tasks ? `services (${all.length})` : "", findings };
};
