import { formatDuration, parseDuration } from "../../lib/units.ts";
import { PORT_LABEL_PREFIX } from "../../lib/docker-api/port-labels.ts";
import { LEFT_VOLUMES_LABEL, VOLUME_POLICY_LABEL } from "../../lib/docker-api/labels.ts";
import { isSwarmError } from "../../lib/errors.ts";
import { make } from "../../proto/codec.ts";
import {
  PlacementStrategy,
  ScheduleConcurrency,
  ServiceDependencyCondition,
  VolumePolicy,
  type Affinity,
  type Autoscale,
  type ClientPolicy,
  type Grace,
  type NodeGraces,
  type Placement,
  type RebalanceConfig,
  type Release,
  type Schedule,
  type ServiceDependency,
  type ServiceSpec,
  type Task,
  type VolumeBackup,
} from "../../proto/generated.ts";
import { badRequest } from "../request-error.ts";
import { autoscaleLabel, readAutoscale } from "./autoscale.ts";
import { clientPolicyLabels, readClientPolicy } from "./client-policy.ts";
import { timeText } from "./common.ts";
import { portLabelsJson } from "./endpoint.ts";
import { Names } from "./names.ts";
import { readRelease, releaseLabels } from "./release.ts";
import { leftVolumesOf } from "../../model/task-data.ts";
import { workloadOf } from "../../model/workload.ts";

// docs/api.md lists the labels.
const PREFIX = "skep.";
/** Maximum total length of these labels on one object. Some are lists, whose entries cost as much as JSON values. */
const CHARS_MAX = 512 << 10;

const STRATEGIES = new Names<PlacementStrategy>("skep.strategy", {
  spread: PlacementStrategy.SPREAD,
  binpack: PlacementStrategy.BINPACK,
  random: PlacementStrategy.RANDOM,
});
const CONCURRENCIES = new Names<ScheduleConcurrency>("skep.schedule.concurrency", {
  allow: ScheduleConcurrency.ALLOW,
  forbid: ScheduleConcurrency.FORBID,
  replace: ScheduleConcurrency.REPLACE,
});
const VOLUME_POLICIES = new Names<VolumePolicy>(
  VOLUME_POLICY_LABEL,
  { "start-empty": VolumePolicy.START_EMPTY, wait: VolumePolicy.WAIT },
  (word) => `invalid ${VOLUME_POLICY_LABEL}: "${word}". Use start-empty or wait`,
);
export const CONDITIONS = new Names<ServiceDependencyCondition>("condition in skep.depends-on", {
  started: ServiceDependencyCondition.STARTED,
  healthy: ServiceDependencyCondition.HEALTHY,
  completed: ServiceDependencyCondition.COMPLETED,
});

type Labels = Readonly<Record<string, string>>;

/** Settings in a service's labels for which Docker has no fields. */
export interface ServiceExtensions {
  readonly runtime: "container" | "process";
  readonly rootFs: string;
  readonly devices: readonly string[];
  readonly privileged: boolean;
  readonly ownEngineSocket: boolean;
  readonly hostNamespaces: readonly string[];
  readonly deviceCgroupRules: readonly string[];
  /** Null when no label concerns placement. */
  readonly placement: Pick<
    Placement,
    "strategy" | "affinities" | "scheduler" | "stickyVolumes"
  > | null;
  readonly schedule: Schedule | null;
  readonly dependsOn: readonly ServiceDependency[];
  /** Null when no label concerns updates. */
  readonly release: Release | null;
  /** Null when no label concerns clients. */
  readonly clientPolicy: ClientPolicy | null;
  /** Null when only users scale the service. */
  readonly autoscale: Autoscale | null;
  /** Null when the cluster's grace periods apply. */
  readonly replaceAfter: Grace | null;
  /** Null without a schedule for backups. */
  readonly volumeBackup: VolumeBackup | null;
  /** The labels with the addresses of published ports. */
  readonly portLabels: Labels;
}

/** Separates the user's own labels from ours, and records which of ours have been read. */
class ExtensionLabels {
  readonly own: Labels;
  readonly #rest: Map<string, string>;

  constructor(labels: Labels) {
    const entries = Object.entries(labels);
    this.own = Object.fromEntries(entries.filter(([key]) => !key.startsWith(PREFIX)));
    this.#rest = new Map(entries.filter(([key]) => key.startsWith(PREFIX)));
    if ([...this.#rest.values()].reduce((sum, { length }) => sum + length, 0) > CHARS_MAX)
      throw badRequest(
        `the labels with the prefix ${PREFIX} exceed ${CHARS_MAX >> 10} KiB: shorten them`,
      );
  }

  /** The value of `skep.<name>`; "" when absent. */
  take(name: string): string {
    const value = this.#rest.get(PREFIX + name) ?? "";
    this.#rest.delete(PREFIX + name);
    return value;
  }

  takeList(name: string): readonly string[] {
    const words = this.take(name).split(",");
    return words.map((word) => word.trim()).filter((word) => word !== "");
  }

  /** All labels that begin with `prefix`, by their full names. */
  takeAll(prefix: string): Labels {
    const found = [...this.#rest].filter(([key]) => key.startsWith(prefix));
    for (const [key] of found) this.#rest.delete(key);
    return Object.fromEntries(found);
  }

  /** Throws 400 for a label of ours that has not been read. */
  finish(): void {
    for (const key of this.#rest.keys())
      throw badRequest(`unknown label "${key}": the prefix ${PREFIX} is reserved`);
  }
}

function readSticky(labels: ExtensionLabels): boolean {
  const volume = labels.take("volume");
  if (volume !== "" && volume !== "sticky")
    throw badRequest(`invalid ${PREFIX}volume: "${volume}" is not sticky`);
  return volume === "sticky";
}

function readPlacement(labels: ExtensionLabels): ServiceExtensions["placement"] {
  const strategy = STRATEGIES.parse(labels.take("strategy"), PlacementStrategy.DEFAULT);
  const affinity = (serviceLabel: string, apart: boolean): Affinity => ({ serviceLabel, apart });
  const affinities = [
    ...labels.takeList("affinity").map((label) => affinity(label, false)),
    ...labels.takeList("anti-affinity").map((label) => affinity(label, true)),
  ];
  const scheduler = labels.take("scheduler");
  const stickyVolumes = readSticky(labels);
  const isPlain = affinities.length === 0 && scheduler === "" && !stickyVolumes;
  if (strategy === PlacementStrategy.DEFAULT && isPlain) return null;
  return { strategy, affinities, scheduler, stickyVolumes };
}

function readDuration(name: string, text: string): number {
  if (text === "") return 0;
  try {
    return parseDuration(text);
  } catch (error) {
    throw isSwarmError(error) ? badRequest(`${PREFIX}${name}: ${error.message}`) : error;
  }
}

const NEVER = "never";

function readGrace(labels: ExtensionLabels, name: string): Grace | null {
  const text = labels.take(name);
  if (text === "") return null;
  const forever = text === NEVER;
  return { durationNs: forever ? 0 : readDuration(name, text), forever };
}

function graceText(grace: Grace | null | undefined): string {
  if (!grace) return "";
  return grace.forever ? NEVER : formatDuration(grace.durationNs);
}

function readSchedule(labels: ExtensionLabels): Schedule | null {
  const cron = labels.take("schedule");
  const timeZone = labels.take("schedule.time-zone");
  const concurrency = labels.take("schedule.concurrency");
  const deadline = labels.take("schedule.starting-deadline");
  if (cron === "") {
    if (timeZone || concurrency || deadline)
      throw badRequest(`the labels ${PREFIX}schedule.… need ${PREFIX}schedule`);
    return null;
  }
  return make("Schedule", {
    cron,
    timeZone,
    concurrency: CONCURRENCIES.parse(concurrency, ScheduleConcurrency.ALLOW),
    startingDeadlineNs: readDuration("schedule.starting-deadline", deadline),
  });
}

function readVolumeBackup(labels: ExtensionLabels): VolumeBackup | null {
  const take = (name: string): string => labels.take(`backup.${name}`);
  const [cron, timeZone, command] = [take("schedule"), take("time-zone"), take("command")];
  const [keep, stop] = [take("keep"), readFlag(labels, "backup.stop")];
  if (cron === "") {
    const set = Object.entries({ "time-zone": timeZone, command, keep, stop }).flatMap(
      ([name, value]) => (value ? [`${PREFIX}backup.${name}`] : []),
    );
    if (set.length > 0)
      throw badRequest(
        `the labels ${PREFIX}backup.… need ${PREFIX}backup.schedule: set that, or remove ${set.join(", ")}`,
      );
    return null;
  }
  if (!/^(?:[1-9]\d{0,3})?$/.test(keep))
    throw badRequest(`${PREFIX}backup.keep: "${keep}" is not a number from 1 to 9999`);
  return { cron, timeZone, command, keep: Number(keep), stop };
}

function volumeBackupLabels(backup: VolumeBackup | null): Labels {
  if (!backup) return {};
  const { cron: schedule, timeZone, command, keep, stop } = backup;
  const counted = keep === 0 ? "" : String(keep);
  return { schedule, "time-zone": timeZone, command, keep: counted, stop: stop ? "true" : "" };
}

function readDependency(text: string): ServiceDependency {
  const [serviceName = "", condition = ""] = text.split(":", 2);
  return make("ServiceDependency", {
    serviceName,
    condition: CONDITIONS.parse(condition, ServiceDependencyCondition.STARTED),
  });
}

function readRuntime(labels: ExtensionLabels): "container" | "process" {
  const runtime = labels.take("runtime");
  if (runtime === "" || runtime === "container") return "container";
  if (runtime !== "process")
    throw badRequest(`invalid ${PREFIX}runtime: "${runtime}" is neither container nor process`);
  return runtime;
}

function readFlag(labels: ExtensionLabels, name: string): boolean {
  const text = labels.take(name);
  if (text !== "" && text !== "true" && text !== "false")
    throw badRequest(`invalid ${PREFIX}${name}: "${text}" is neither true nor false`);
  return text === "true";
}

function readEngineSocket(labels: ExtensionLabels): boolean {
  const text = labels.take("engine-socket");
  if (text !== "" && text !== "own")
    throw badRequest(`invalid ${PREFIX}engine-socket: "${text}" is not own`);
  return text === "own";
}

/** Splits a service's labels into the user's own and our extensions. Throws 400. */
export function readServiceLabels(labels: Labels): {
  readonly own: Labels;
  readonly extensions: ServiceExtensions;
} {
  const reader = new ExtensionLabels(labels);
  const extensions: ServiceExtensions = {
    runtime: readRuntime(reader),
    rootFs: reader.take("root-fs"),
    devices: reader.takeList("devices"),
    privileged: readFlag(reader, "privileged"),
    ownEngineSocket: readEngineSocket(reader),
    hostNamespaces: reader.takeList("host-namespaces"),
    deviceCgroupRules: reader.takeList("device-cgroup-rules"),
    placement: readPlacement(reader),
    schedule: readSchedule(reader),
    dependsOn: reader.takeList("depends-on").map(readDependency),
    release: readRelease({
      steps: reader.take("update.steps"),
      "gate.command": reader.take("update.gate.command"),
      "gate.metric": reader.take("update.gate.metric"),
      deadline: reader.take("update.deadline"),
    }),
    clientPolicy: readClientPolicy({
      "external-policy": reader.take("network.external-policy"),
      "proxy-protocol": reader.take("network.proxy-protocol"),
      "session-affinity": reader.take("network.session-affinity"),
    }),
    autoscale: readAutoscale(reader.take("autoscale")),
    replaceAfter: readGrace(reader, "replace-after"),
    volumeBackup: readVolumeBackup(reader),
    portLabels: reader.takeAll(PORT_LABEL_PREFIX),
  };
  reader.finish();
  if (extensions.rootFs && extensions.runtime !== "process")
    throw badRequest(`${PREFIX}root-fs is for services with ${PREFIX}runtime=process`);
  const forContainers = {
    privileged: extensions.privileged,
    "host-namespaces": extensions.hostNamespaces.length > 0,
    "device-cgroup-rules": extensions.deviceCgroupRules.length > 0,
  };
  for (const [name, isSet] of Object.entries(forContainers))
    if (isSet && extensions.runtime === "process")
      throw badRequest(`${PREFIX}${name} is for containers: a process service cannot have it`);
  if (extensions.ownEngineSocket && extensions.runtime === "process")
    throw badRequest(
      `${PREFIX}engine-socket is for containers: processes see the node's own files`,
    );
  return { own: reader.own, extensions };
}

function affinityText(affinities: readonly Affinity[], apart: boolean): string {
  const chosen = affinities.filter((affinity) => affinity.apart === apart);
  return chosen.map((affinity) => affinity.serviceLabel).join(",");
}

function dependencyText({ serviceName, condition }: ServiceDependency): string {
  const plain = condition === ServiceDependencyCondition.STARTED;
  return plain ? serviceName : `${serviceName}:${CONDITIONS.word(condition)}`;
}

function scheduleLabels(schedule: Schedule | null): Labels {
  if (!schedule) return {};
  const deadline = schedule.startingDeadlineNs;
  const concurrent = schedule.concurrency === ScheduleConcurrency.ALLOW;
  return {
    schedule: schedule.cron,
    "schedule.time-zone": schedule.timeZone,
    "schedule.concurrency": concurrent ? "" : CONCURRENCIES.word(schedule.concurrency),
    "schedule.starting-deadline": deadline === 0 ? "" : formatDuration(deadline),
  };
}

/** The labels of a service as clients see them: the user's own, then the extensions that are set. */
export function serviceLabelsJson(spec: ServiceSpec): Labels {
  const { task } = spec;
  const placement = task?.placement;
  const container = task?.runtime === "container" ? task.container : undefined;
  const values: Labels = {
    runtime: task?.runtime === "process" ? "process" : "",
    "root-fs": task?.runtime === "process" ? task.process.rootFs : "",
    devices: (workloadOf(task)?.devices ?? []).join(","),
    privileged: container?.privileged ? "true" : "",
    "engine-socket": container?.ownEngineSocket ? "own" : "",
    "host-namespaces": container?.hostNamespaces.join(",") ?? "",
    "device-cgroup-rules": container?.deviceCgroupRules.join(",") ?? "",
    strategy: STRATEGIES.word(placement?.strategy ?? PlacementStrategy.DEFAULT),
    affinity: affinityText(placement?.affinities ?? [], false),
    "anti-affinity": affinityText(placement?.affinities ?? [], true),
    scheduler: placement?.scheduler ?? "",
    volume: placement?.stickyVolumes ? "sticky" : "",
    ...scheduleLabels(spec.schedule),
    "depends-on": spec.dependsOn.map(dependencyText).join(","),
    ...within("update", releaseLabels(spec.release)),
    ...within("network", clientPolicyLabels(spec.clientPolicy)),
    autoscale: autoscaleLabel(spec.autoscale),
    "replace-after": graceText(spec.replaceAfter),
    ...within("backup", volumeBackupLabels(spec.volumeBackup)),
  };
  return { ...spec.annotations?.labels, ...prefixed(values), ...portLabelsJson(spec.endpoint) };
}

function within(group: string, values: object): Labels {
  return Object.fromEntries(
    Object.entries(values).map(([name, text]) => [`${group}.${name}`, text]),
  );
}

function prefixed(values: Labels): Labels {
  const set = Object.entries(values).filter(([, value]) => value !== "");
  return Object.fromEntries(set.map(([name, value]) => [PREFIX + name, value]));
}

/**
 * Labels of a task that explain why it exists, waits, moves or stays. They are read-only: clients cannot write the
 * labels of a task.
 */
export function taskExtensionLabels(task: Task): Labels {
  const { origin, move, moveRefusal } = task;
  const left = leftVolumesOf(task);
  const isRefused = move !== null && moveRefusal?.requestedAtMs === move.requestedAtMs;
  const labels = prefixed({
    reason: origin?.reason ?? "",
    restarts: origin?.restarts ? String(origin.restarts) : "",
    "not-before": origin?.notBeforeMs ? timeText(origin.notBeforeMs) : "",
    "move-to": isRefused ? "" : (move?.nodeId ?? ""),
    "move-refused": isRefused ? moveRefusal.reason : "",
    "stands-in-for": origin?.standsInFor ?? "",
    "outdated-volumes": task.status?.container?.outdatedVolumes.join(",") ?? "",
  });
  return left ? { ...labels, [LEFT_VOLUMES_LABEL]: left.hostname || left.nodeId } : labels;
}

/** Settings in the swarm spec's labels for which Docker has no fields. */
export interface SwarmExtensions {
  readonly strategy: PlacementStrategy;
  /** Null when no label sets it: off. */
  readonly rebalance: RebalanceConfig | null;
  /** Null when no label sets one. */
  readonly graces: NodeGraces | null;
  readonly volumePolicy: VolumePolicy;
}

function readGraces(labels: ExtensionLabels): NodeGraces | null {
  const graces = {
    stateless: readGrace(labels, "replace-after.stateless"),
    stateful: readGrace(labels, "replace-after.stateful"),
    restart: readGrace(labels, "restart-grace"),
    reboot: readGrace(labels, "reboot-grace"),
  };
  return Object.values(graces).some(Boolean) ? graces : null;
}

function readRebalance(labels: ExtensionLabels): RebalanceConfig | null {
  const moves = labels.take("rebalance.max-moves");
  const interval = labels.take("rebalance.interval");
  const warmUp = labels.take("rebalance.warm-up");
  if (moves === "" && interval === "" && warmUp === "") return null;
  if (!/^\d{0,6}$/.test(moves))
    throw badRequest(`${PREFIX}rebalance.max-moves: "${moves}" is not a number from 0 to 999999`);
  return make("RebalanceConfig", {
    movesMax: Number(moves),
    intervalNs: readDuration("rebalance.interval", interval),
    warmUpNs: warmUp === "" ? null : { value: readDuration("rebalance.warm-up", warmUp) },
  });
}

/** Splits the swarm spec's labels into the user's own and our extensions. Throws 400. */
export function readSwarmLabels(labels: Labels): {
  readonly own: Labels;
  readonly extensions: SwarmExtensions;
} {
  const reader = new ExtensionLabels(labels);
  const strategy = STRATEGIES.parse(reader.take("strategy"), PlacementStrategy.DEFAULT);
  const extensions = {
    strategy,
    rebalance: readRebalance(reader),
    graces: readGraces(reader),
    volumePolicy: VOLUME_POLICIES.parse(reader.take("volume-policy"), VolumePolicy.START_EMPTY),
  };
  reader.finish();
  return { own: reader.own, extensions };
}

/** The swarm spec's labels as clients see them. */
export function swarmLabelsJson(
  own: Labels,
  { strategy, rebalance, graces, volumePolicy }: SwarmExtensions,
): Labels {
  const { movesMax = 0, intervalNs = 0, warmUpNs = null } = rebalance ?? {};
  const values: Labels = {
    strategy: STRATEGIES.word(strategy),
    "rebalance.max-moves": movesMax === 0 ? "" : String(movesMax),
    "rebalance.interval": intervalNs === 0 ? "" : formatDuration(intervalNs),
    "rebalance.warm-up": warmUpNs ? formatDuration(warmUpNs.value) : "",
    "replace-after.stateless": graceText(graces?.stateless),
    "replace-after.stateful": graceText(graces?.stateful),
    "restart-grace": graceText(graces?.restart),
    "reboot-grace": graceText(graces?.reboot),
    "volume-policy":
      volumePolicy === VolumePolicy.START_EMPTY ? "" : VOLUME_POLICIES.word(volumePolicy),
  };
  return { ...own, ...prefixed(values) };
}
