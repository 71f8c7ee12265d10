import { refusalOfHostAddress } from "../../../lib/host-address.ts";
import { PORT_MAX } from "../../../lib/host-port.ts";
import { inField, invalid, SwarmError } from "../../../lib/errors.ts";
import { INT64_MAX } from "../../../lib/int64.ts";
import { portKey } from "../../../model/endpoint.ts";
import {
  MountType,
  type GenericRuntimeSpec,
  type ServiceSpec,
  type TaskSpec,
  RestartPolicyCondition,
  UpdateConfigFailureAction,
  UpdateConfigOrder,
  type RestartPolicy,
  type UpdateConfig,
  PlacementStrategy,
  type Placement,
  EndpointSpecMode,
  PortProtocol,
  PublishMode,
  type EndpointSpec,
  type PortConfig,
  ScheduleConcurrency,
  ServiceDependencyCondition,
  type Schedule,
  type ServiceDependency,
  type VolumeBackup,
} from "../../../proto/generated.ts";
import { checkEnum, duplicate } from "./check.ts";
import { checkAutoscale } from "./autoscale.ts";
import { checkClientPolicy } from "./client-policy.ts";
import { checkContainer, checkProcess, checkSecretEnv } from "./container.ts";
import { checkCounts } from "./counts.ts";
import { checkDataTargets } from "./data-targets.ts";
import { checkGrace } from "./grace.ts";
import { checkDnsName } from "./names.ts";
import { checkProjectFiles } from "./project-files.ts";
import { checkUsable } from "./unusable.ts";
import { checkNumbers } from "./numbers.ts";
import { checkRelease } from "./release.ts";
import { checkEffects } from "./without-effect.ts";
import { checkConstraints } from "../../../model/constraint.ts";
import { hasLocalVolume } from "../../../model/data/task-storage.ts";
import { make } from "../../../proto/codec.ts";
import { isJob, taskMounts } from "../../../model/workload.ts";
import { checkMinAvailable } from "./min-available.ts";
import { checkPriority } from "./priority.ts";
import { checkProbes } from "./probes.ts";
import { checkRequirements, checkSwap } from "./resources.ts";
import { checkExtraContainers, checkServiceSteps } from "./extra-containers.ts";
import { imageVolumeOwner } from "../../../contract/image-volume.ts";
import { checkRuns } from "./unusable.ts";

function checkRestart(restart: RestartPolicy | null): void {
  if (!restart) return;
  checkEnum(restart.condition, RestartPolicyCondition, "RestartCondition");
  if ((restart.delayNs?.value ?? 0) < 0)
    throw invalid("TaskSpec: restart-delay cannot be negative");
  if ((restart.windowNs?.value ?? 0) < 0)
    throw invalid("TaskSpec: restart-window cannot be negative");
}

function checkUpdate(update: UpdateConfig | null): void {
  if (!update) return;
  checkEnum(update.failureAction, UpdateConfigFailureAction, "failure action");
  checkEnum(update.order, UpdateConfigOrder, "update order");
  if (update.delayNs < 0) throw invalid("TaskSpec: update-delay cannot be negative");
  if ((update.monitorNs?.value ?? 0) < 0)
    throw invalid("TaskSpec: update-monitor cannot be negative");
  if (!(update.maxFailureRatio >= 0 && update.maxFailureRatio <= 1))
    throw invalid("TaskSpec: update-maxfailureratio cannot be less than 0 or bigger than 1");
}

/** Checks constraints, preferences, affinities and strategy; `before` is the service's current placement. */
function checkPlacement(placement: Placement | null, before: Placement | null): void {
  if (!placement) return;
  for (const value of placement.constraints)
    inField(
      "TaskTemplate.Placement.Constraints",
      () => checkConstraints([value], before?.constraints),
      value,
    );
  checkEnum(placement.strategy, PlacementStrategy, "placement strategy");
  for (const { spreadDescriptor } of placement.preferences)
    if (spreadDescriptor === "") throw invalid("a spread preference needs a label");
  for (const { serviceLabel } of placement.affinities)
    if (serviceLabel === "" || serviceLabel.startsWith("="))
      throw invalid("an affinity needs a service label");
}

const HOST_ADDRESSES_MAX = 16;

function checkPort(port: PortConfig): void {
  checkEnum(port.protocol, PortProtocol, "port protocol");
  checkEnum(port.publishMode, PublishMode, "publish mode");
  if (port.targetPort < 1 || port.targetPort > PORT_MAX)
    throw invalid(`EndpointSpec: invalid target port ${port.targetPort}`);
  if (port.publishedPort > PORT_MAX)
    throw invalid(`EndpointSpec: invalid published port ${port.publishedPort}`);
  if (port.hostAddresses.length > HOST_ADDRESSES_MAX)
    throw invalid(`EndpointSpec: a port has at most ${HOST_ADDRESSES_MAX} addresses: use a subnet`);
}

/** Checks that ports are in range and unique, and that none is published in ingress mode without a virtual IP. */
function checkEndpoint(endpoint: EndpointSpec | null): void {
  if (!endpoint) return;
  checkEnum(endpoint.mode, EndpointSpecMode, "endpoint mode");
  for (const port of endpoint.ports) checkPort(port);
  const addresses = new Set(endpoint.ports.flatMap((port) => port.hostAddresses));
  const refusal = [...addresses].map(refusalOfHostAddress).find((text) => text !== "");
  if (refusal) throw invalid(`EndpointSpec: ${refusal}`);
  const ingress = endpoint.ports.some((port) => port.publishMode === PublishMode.INGRESS);
  if (endpoint.mode === EndpointSpecMode.DNSRR && ingress)
    throw invalid("EndpointSpec: port published with ingress mode can't be used with dnsrr mode");
  const clash = duplicate(
    endpoint.ports.filter((port) => port.publishedPort !== 0),
    portKey,
  );
  if (clash) throw invalid("EndpointSpec: duplicate published ports provided");
}

/** Five fields, six with seconds, or a shortcut such as `@daily`. */
const CRON = /^(?:@[a-z]+|\S+(?:\s+\S+){4,5})$/;

function isTimeZone(name: string): boolean {
  try {
    new Intl.DateTimeFormat("en", { timeZone: name });
    return true;
  } catch {
    return false;
  }
}

function checkSchedule(schedule: Schedule): void {
  if (!CRON.test(schedule.cron.trim()))
    throw invalid(`invalid schedule "${schedule.cron}": use five fields, as in "0 3 * * *"`);
  if (schedule.timeZone !== "" && !isTimeZone(schedule.timeZone))
    throw invalid(`unknown time zone "${schedule.timeZone}": use a name like Europe/Zurich`);
  checkEnum(schedule.concurrency, ScheduleConcurrency, "schedule concurrency");
  if (schedule.startingDeadlineNs < 0) throw invalid("a starting deadline cannot be negative");
}

function checkDependencies(self: string, dependencies: readonly ServiceDependency[]): void {
  for (const { serviceName, condition } of dependencies) {
    checkEnum(condition, ServiceDependencyCondition, "dependency condition");
    if (serviceName === "") throw invalid("a dependency needs the name of a service");
    if (serviceName.toLowerCase() === self.toLowerCase())
      throw invalid(`service ${self} cannot depend on itself`);
  }
}

const GENERIC_KIND_LENGTH_MIN = 3;
const RESERVED_KINDS = ["container", "process", "attachment"];

function checkGeneric({ kind, typeUrl, payload }: GenericRuntimeSpec): void {
  if (kind.length < GENERIC_KIND_LENGTH_MIN)
    throw invalid(`Generic runtime: invalid name "${kind}"`);
  if (RESERVED_KINDS.includes(kind.toLowerCase()))
    throw invalid(`Generic runtime: ${kind} is a reserved name`);
  if (typeUrl === "" || payload.length === 0)
    throw invalid("Generic runtime: payload is missing or has no type");
}

function checkRuntime(task: TaskSpec): void {
  switch (task.runtime) {
    case "container":
      checkContainer(task.container);
      return checkSecretEnv(task.container, task.logDriver);
    case "process":
      return checkProcess(task.process);
    case "generic":
      return checkGeneric(task.generic);
    case "attachment":
      throw new SwarmError("unimplemented", "a service cannot run network attachments");
    case undefined:
      throw invalid("TaskSpec: missing runtime");
  }
}

function checkTask(task: TaskSpec, before: TaskSpec | null): void {
  inField("TaskTemplate.Resources", () => checkRequirements(task.resources));
  if (task.runtime === "container") checkSwap(task.resources);
  inField("TaskTemplate.RestartPolicy", () => checkRestart(task.restart));
  inField("TaskTemplate.Placement", () =>
    checkPlacement(task.placement, before?.placement ?? null),
  );
  checkRuntime(task);
  checkExtraContainers(task);
  checkDataTargets(task);
  checkProjectFiles(task);
  checkEffects(task, before);
}

/** A negative number that passed through an unsigned field is too large to be a safe integer. */
const isCount = (value: number): boolean => value >= 0 && Number.isSafeInteger(value);

function checkMode(spec: ServiceSpec): void {
  if (spec.mode === "replicated" && !isCount(spec.replicated.replicas))
    throw invalid("Number of replicas must be non-negative");
  if (spec.mode === "replicatedJob") {
    // Only an upper limit: a job never runs more tasks than it has to complete.
    if (!(spec.replicatedJob.maxConcurrent >= 0 && spec.replicatedJob.maxConcurrent <= INT64_MAX))
      throw invalid("Maximum concurrent jobs must not be negative");
    if (!isCount(spec.replicatedJob.totalCompletions))
      throw invalid("Total completed jobs must not be negative");
  }
  if (isJob(spec) && (spec.update || spec.rollback || spec.release))
    throw invalid("Jobs may not have an update config");
  if (spec.schedule && !isJob(spec))
    throw invalid("a schedule needs the mode replicated-job or global-job", {
      details: { field: "skep.schedule" },
    });
}

const PAUSE_LIMIT_NS = { min: 1e9, max: 3_600e9 };

/**
 * Checks the swarm's default backup schedule. It always pauses the tasks and runs no command, so those options are
 * refused.
 */
export function checkSwarmBackup(backup: VolumeBackup | null): void {
  if (!backup) return;
  const schedule = make("Schedule", { cron: backup.cron, timeZone: backup.timeZone });
  checkSchedule(schedule);
  checkRuns(schedule);
  if (backup.command || backup.check || backup.timeoutNs || backup.stop || backup.pause)
    throw invalid("a command, a check, a stop or a pause can be set only for a service");
  checkPauseLimit(backup.pauseLimitNs);
}

function checkVolumeBackup({ volumeBackup: backup, task, mode, annotations }: ServiceSpec): void {
  if (!backup) return;
  checkSchedule(make("Schedule", { cron: backup.cron, timeZone: backup.timeZone }));
  const mayHaveUnnamed =
    task?.runtime === "container" ||
    taskMounts(task).some(({ type, source }) => type === MountType.VOLUME && source === "");
  const keepsImageVolumes =
    mayHaveUnnamed && imageVolumeOwner(annotations?.name ?? "", annotations?.labels);
  if (!hasLocalVolume(task) && !keepsImageVolumes)
    throw invalid("a backup schedule needs a named local volume");
  if (backup.check !== "" && task?.runtime !== "container")
    throw invalid("skep.backup.check needs a container: a process cannot be kept off the network");
  if (mode !== "replicated" && (backup.stop || mode !== "global"))
    throw invalid(
      "scheduled backups are for replicated services, and without stop for global ones",
    );
  checkBackupPause(backup);
}

function checkBackupPause(backup: VolumeBackup): void {
  const { pause, pauseLimitNs: limitNs, stop } = backup;
  if (pause && stop)
    throw invalid("skep.backup.pause and skep.backup.stop exclude each other: remove one");
  if (limitNs !== 0 && !pause && (stop || backup.command !== ""))
    throw invalid(
      "skep.backup.pause-limit is of no use with a stop or a dump, unless skep.backup.pause=true",
    );
  checkPauseLimit(limitNs);
}

function checkPauseLimit(limitNs: number): void {
  if (limitNs !== 0 && (limitNs < PAUSE_LIMIT_NS.min || limitNs > PAUSE_LIMIT_NS.max))
    throw invalid("skep.backup.pause-limit must be between 1s and 1h");
}

/**
 * Checks a service spec by itself, in the order in which Docker reports errors. Values that the stored spec
 * `before` has may stay.
 * @throws SwarmError `invalid`, `unimplemented`
 */
export function checkService(
  spec: ServiceSpec | null,
  before: ServiceSpec | null = null,
): ServiceSpec {
  if (!spec) throw invalid("a service spec is required");
  const { name } = checkDnsName(spec.annotations);
  if (!spec.task) throw invalid("TaskSpec: missing runtime");
  checkCounts(spec, before);
  checkTask(spec.task, before?.task ?? null);
  inField("EndpointSpec.Ports", () => checkEndpoint(spec.endpoint));
  if (spec.clientPolicy) checkClientPolicy(spec.clientPolicy, spec.endpoint);
  checkMode(spec);
  checkProbes(spec);
  inField("skep.priority", () => checkPriority(spec));
  checkServiceSteps(spec);
  inField("skep.autoscale", () => checkAutoscale(spec));
  checkMinAvailable(spec);
  inField("UpdateConfig", () => checkUpdate(spec.update));
  inField("RollbackConfig", () => checkUpdate(spec.rollback));
  const { release, schedule } = spec;
  if (release) inField("skep.update.steps", () => checkRelease(release, spec.update));
  if (schedule) inField("skep.schedule", () => checkSchedule(schedule));
  inField("skep.backup.schedule", () => checkVolumeBackup(spec));
  checkUsable(spec, before);
  checkDependencies(name, spec.dependsOn);
  checkGrace(spec.replaceAfter, "the time until tasks are replaced");
  checkNumbers(spec);
  return spec;
}
