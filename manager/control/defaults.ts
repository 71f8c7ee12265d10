import { NS_PER_MS } from "../../lib/units.ts";
import { make } from "../../proto/codec.ts";
import {
  RestartPolicyCondition,
  type ClusterSpec,
  type OptionalInt64,
  type RestartPolicy,
  type ServiceSpec,
  type TaskSpec,
  type UpdateConfig,
} from "../../proto/generated.ts";
import { DEFAULTS } from "../../contract/defaults.ts";
import { CLUSTER_NAME } from "../../model/cluster-name.ts";

const duration = (ms: number): OptionalInt64 => make("OptionalInt64", { value: ms * NS_PER_MS });
const STOP_GRACE_PERIOD = duration(DEFAULTS.stopGraceMs);
const RESTART_DELAY = duration(DEFAULTS.restartDelayMs);
const MONITOR = duration(DEFAULTS.updateMonitorMs);

const RESTART = make("RestartPolicy", {
  condition: RestartPolicyCondition.ANY,
  delayNs: RESTART_DELAY,
});
const UPDATE = make("UpdateConfig", { parallelism: 1, monitorNs: MONITOR });

/** In a partial policy, only the delay has a default; the other fields are used as given. */
function restartDefaults(restart: RestartPolicy | null): RestartPolicy {
  return restart ? { ...restart, delayNs: restart.delayNs ?? RESTART_DELAY } : RESTART;
}

function updateDefaults(update: UpdateConfig | null): UpdateConfig {
  return update ? { ...update, monitorNs: update.monitorNs ?? MONITOR } : UPDATE;
}

function runtimeDefaults(task: TaskSpec): TaskSpec {
  if (task.runtime === "container") {
    const { container } = task;
    return {
      ...task,
      container: {
        ...container,
        stopGracePeriodNs: container.stopGracePeriodNs ?? STOP_GRACE_PERIOD,
        dnsConfig: container.dnsConfig ?? make("DnsConfig"),
      },
    };
  }
  if (task.runtime !== "process") return task;
  const stopGracePeriodNs = task.process.stopGracePeriodNs ?? STOP_GRACE_PERIOD;
  return { ...task, process: { ...task.process, stopGracePeriodNs } };
}

/** `spec` with the system's defaults for all unset fields. Never stored. */
export function withServiceDefaults(spec: ServiceSpec): ServiceSpec {
  const task = runtimeDefaults(spec.task ?? make("TaskSpec"));
  return {
    ...spec,
    task: {
      ...task,
      resources: task.resources ?? make("ResourceRequirements"),
      restart: restartDefaults(task.restart),
      placement: task.placement ?? make("Placement"),
    },
    update: updateDefaults(spec.update),
    rollback: updateDefaults(spec.rollback),
  };
}

export const CLUSTER_DEFAULTS: ClusterSpec = make("ClusterSpec", {
  annotations: make("Annotations", { name: CLUSTER_NAME }),
  orchestration: make("OrchestrationConfig", {
    taskHistoryRetentionLimit: DEFAULTS.taskHistoryLimit,
  }),
  raft: make("RaftConfig", DEFAULTS.raft),
  dispatcher: make("DispatcherConfig", {
    heartbeatPeriodNs: DEFAULTS.heartbeatPeriodMs * NS_PER_MS,
  }),
  ca: make("CaConfig", { nodeCertExpiryNs: DEFAULTS.certificateExpiryMs * NS_PER_MS }),
  taskDefaults: make("TaskDefaults"),
  encryption: make("EncryptionConfig"),
});

/** `given` merged over `defaults`. A zero, an empty string or an empty list means the default. */
function overlay<T extends object>(defaults: T | null, given: T | null): T | null {
  if (!given) return defaults;
  const entries = Object.entries(given).map(([key, value]) => {
    const fallback = (defaults as Record<string, unknown> | null)?.[key];
    const empty = !value || (Array.isArray(value) && value.length === 0);
    return [key, empty && fallback !== undefined ? fallback : value];
  });
  return Object.fromEntries(entries) as T;
}

/** The user's settings from `swarm init`, with defaults for everything unset. */
export function withClusterDefaults(spec: ClusterSpec | null): ClusterSpec {
  const base = CLUSTER_DEFAULTS;
  if (!spec) return base;
  return {
    annotations: overlay(base.annotations, spec.annotations),
    // A history limit of 0 is a valid choice, not a missing value.
    orchestration: spec.orchestration ?? base.orchestration,
    raft: overlay(base.raft, spec.raft),
    dispatcher: overlay(base.dispatcher, spec.dispatcher),
    ca: overlay(base.ca, spec.ca),
    taskDefaults: overlay(base.taskDefaults, spec.taskDefaults),
    encryption: overlay(base.encryption, spec.encryption),
    rebalance: spec.rebalance,
    graces: spec.graces,
    volumePolicy: spec.volumePolicy,
    startsEmpty: spec.startsEmpty,
    plainOverlays: spec.plainOverlays,
    volumeBackup: spec.volumeBackup,
    makesNoBackups: spec.makesNoBackups,
    processAccounts: spec.processAccounts,
    offsiteMinAgeNs: spec.offsiteMinAgeNs,
    displayName: spec.displayName,
    metrics: spec.metrics,
  };
}
