import { NS_PER_MS } from "../../lib/units.ts";
import { make } from "../../proto/codec.ts";
import type { CaConfig, ClusterSpec, ExternalCa } from "../../proto/generated.ts";
import { badRequest } from "../request-error.ts";
import { JsonObject } from "../json-object.ts";
import { driverJson, readDriver, some, type Docker } from "./common.ts";
import { labelsJson, withOptions } from "./extensions.ts";
import { DEFAULTS } from "../../contract/defaults.ts";
import { SCHEDULE_WORDS, SWARM_SCHEDULE_LABEL } from "../../contract/options/backup-schedule.ts";
import { CLUSTER_NAME, CLUSTER_NAME_REFUSAL } from "../../model/cluster-name.ts";

function externalCaJson(ca: ExternalCa): Docker.ExternalCa {
  return {
    Protocol: some(ca.protocol),
    URL: some(ca.url),
    Options: some(ca.options),
    CACert: ca.caCert,
  };
}

function readExternalCa(json: JsonObject): ExternalCa {
  const protocol = json.text("Protocol");
  if (protocol !== "" && protocol.toLowerCase() !== "cfssl")
    throw badRequest(`invalid protocol: "${protocol}"`);
  return make("ExternalCa", {
    protocol: "cfssl",
    url: json.text("URL"),
    options: json.map("Options"),
    caCert: json.text("CACert"),
  });
}

function caJson(ca: CaConfig | null): Docker.SwarmSpec["CAConfig"] {
  return {
    NodeCertExpiry: some(ca?.nodeCertExpiryNs ?? 0),
    ExternalCAs: some((ca?.externalCas ?? []).map(externalCaJson)),
    SigningCACert: some(ca?.signingCaCert ?? ""),
    ForceRotate: some(ca?.forceRotate ?? 0),
  };
}

/** `Spec` of the swarm. The signing key is never part of it. */
export function swarmSpecJson(spec: ClusterSpec | null): Docker.SwarmSpec {
  const raft = spec?.raft;
  const logDriver = driverJson(spec?.taskDefaults?.logDriver ?? null);
  return {
    Name: spec?.annotations?.name || CLUSTER_NAME,
    Labels: {
      ...labelsJson("ClusterSpec", spec),
      ...(spec?.makesNoBackups && { [SWARM_SCHEDULE_LABEL]: "" }),
    },
    Orchestration: { TaskHistoryRetentionLimit: spec?.orchestration?.taskHistoryRetentionLimit },
    Raft: {
      SnapshotInterval: some(raft?.snapshotInterval ?? 0),
      KeepOldSnapshots: raft?.keepOldSnapshots ?? 0,
      LogEntriesForSlowFollowers: some(raft?.logEntriesForSlowFollowers ?? 0),
      ElectionTick: raft?.electionTick ?? 0,
      HeartbeatTick: raft?.heartbeatTick ?? 0,
    },
    Dispatcher: { HeartbeatPeriod: some(spec?.dispatcher?.heartbeatPeriodNs ?? 0) },
    CAConfig: caJson(spec?.ca ?? null),
    TaskDefaults: { LogDriver: logDriver },
    EncryptionConfig: { AutoLockManagers: spec?.encryption?.autoLockManagers ?? false },
  };
}

function readRaft(json: JsonObject): ClusterSpec["raft"] {
  return make("RaftConfig", {
    snapshotInterval: json.unsigned("SnapshotInterval") || DEFAULTS.raft.snapshotInterval,
    keepOldSnapshots: json.unsigned("KeepOldSnapshots") || DEFAULTS.raft.keepOldSnapshots,
    logEntriesForSlowFollowers:
      json.unsigned("LogEntriesForSlowFollowers") || DEFAULTS.raft.logEntriesForSlowFollowers,
    heartbeatTick: json.unsigned("HeartbeatTick") || DEFAULTS.raft.heartbeatTick,
    electionTick: json.unsigned("ElectionTick") || DEFAULTS.raft.electionTick,
  });
}

function readCa(json: JsonObject): CaConfig {
  return make("CaConfig", {
    nodeCertExpiryNs: json.integer("NodeCertExpiry") || DEFAULTS.certificateExpiryMs * NS_PER_MS,
    externalCas: json.list("ExternalCAs").map(readExternalCa),
    signingCaCert: json.text("SigningCACert"),
    signingCaKey: json.text("SigningCAKey"),
    forceRotate: json.unsigned("ForceRotate"),
  });
}

/**
 * Reads the swarm's spec. Zero and absent fields get Docker's defaults, so the result is complete. Throws 400 in
 * Docker's words.
 */
export function readSwarmSpec(json: JsonObject): ClusterSpec {
  const part = (key: string): JsonObject => json.object(key) ?? new JsonObject({});
  const name = json.text("Name") || CLUSTER_NAME;
  if (name !== CLUSTER_NAME) throw badRequest(CLUSTER_NAME_REFUSAL);
  const labels = json.map("Labels");
  const { [SWARM_SCHEDULE_LABEL]: schedule = SCHEDULE_WORDS.default, ...others } = labels;
  const makesNoBackups = schedule === "" || schedule === SCHEDULE_WORDS.off;
  const isCron = !makesNoBackups && schedule !== SCHEDULE_WORDS.default;
  const spec = make("ClusterSpec", {
    annotations: { name, labels: isCron ? labels : others },
    makesNoBackups,
    orchestration: {
      taskHistoryRetentionLimit:
        part("Orchestration").integerOf("TaskHistoryRetentionLimit") ?? DEFAULTS.taskHistoryLimit,
    },
    raft: readRaft(part("Raft")),
    dispatcher: {
      heartbeatPeriodNs:
        part("Dispatcher").integer("HeartbeatPeriod") || DEFAULTS.heartbeatPeriodMs * NS_PER_MS,
    },
    ca: readCa(part("CAConfig")),
    taskDefaults: make("TaskDefaults", {
      logDriver: readDriver(part("TaskDefaults").object("LogDriver")),
    }),
    encryption: { autoLockManagers: part("EncryptionConfig").flag("AutoLockManagers") ?? false },
  });
  return withOptions("ClusterSpec", spec);
}

/** Clients send zeros for settings that the user has not given, except for those that may be 0 or empty. */
function isGiven([key, value]: readonly [string, unknown]): boolean {
  if (key === SWARM_SCHEDULE_LABEL) return true;
  if (key.toLowerCase() === "taskhistoryretentionlimit") return value !== null;
  return Array.isArray(value) ? value.length > 0 : Boolean(value);
}

/** `current` with the settings that `given` names. Throws 400. */
export function withGivenSettings(current: ClusterSpec | null, given: JsonObject): ClusterSpec {
  const sections = Object.entries(swarmSpecJson(current)).map(([name, section]) => {
    if (typeof section !== "object") return [name, section];
    const named = Object.entries(given.object(name)?.raw ?? {}).filter(isGiven);
    return [name, { ...section, ...Object.fromEntries(named) }];
  });
  return readSwarmSpec(JsonObject.parse(JSON.stringify(Object.fromEntries(sections))));
}
