import type { Option } from "commander";
import { invalid } from "../../lib/errors.ts";
import type { Labels } from "../../contract/api/base-types.ts";
import { SCHEDULE_WORDS, SWARM_SCHEDULE_LABEL } from "../../contract/options/backup-schedule.ts";
import { SWARM_OPTIONS } from "../../contract/options/table.ts";
import type { ExternalCa, SwarmSpec } from "../../contract/api/types.ts";
import type { SwarmCommand } from "../command.ts";
import { given } from "../spec/present.ts";
import { needValue, parseFields } from "./fields.ts";
import { boolFlag, durationFlag, intFlag, repeatedFlag, uintFlag } from "./option.ts";
import { addOptionFlags, optionLabels } from "./skep-options.ts";

/** Flags of `init` and `update` that set the cluster's spec. Durations are nanoseconds. */
export interface SwarmFlags {
  readonly autolock?: boolean;
  readonly backupSchedule?: string;
  readonly certExpiry?: number;
  readonly dispatcherHeartbeat?: number;
  readonly externalCa?: readonly ExternalCa[];
  readonly maxSnapshots?: number;
  readonly overlayEncryption?: string;
  readonly snapshotInterval?: number;
  readonly taskHistoryLimit?: number;
}

export function certExpiryFlag(): Option {
  return durationFlag(
    "cert-expiry",
    "Validity period for node certificates (ns|us|ms|s|m|h) (default 2160h0m0s)",
  );
}

export function externalCaFlag(): Option {
  return repeatedFlag(
    "external-ca",
    "external-ca",
    "Specifications of one or more certificate signing endpoints",
    parseExternalCa,
  );
}

export function addSwarmFlags(command: SwarmCommand): SwarmCommand {
  addOptionFlags(command, SWARM_OPTIONS);
  return command.addOptions(
    boolFlag("autolock", "Require an unlock key to start a stopped manager"),
    certExpiryFlag(),
    durationFlag(
      "dispatcher-heartbeat",
      "Dispatcher heartbeat period (ns|us|ms|s|m|h) (default 5s)",
    ),
    externalCaFlag(),
    uintFlag("max-snapshots", "Number of additional Raft snapshots to retain"),
    uintFlag("snapshot-interval", "Number of log entries between Raft snapshots (default 10000)"),
    intFlag("task-history-limit", "Task history retention limit (default 5)"),
  );
}

/** `off` and `default` clear the settings of the schedule that they replace, as an empty schedule does. */
function flagLabels(flags: SwarmFlags): Labels {
  const { backupSchedule } = flags;
  if (backupSchedule !== SCHEDULE_WORDS.off && backupSchedule !== SCHEDULE_WORDS.default)
    return optionLabels(SWARM_OPTIONS, flags);
  const cleared = optionLabels(SWARM_OPTIONS, { ...flags, backupSchedule: "" });
  // Send `off` as an empty schedule: a manager of 0.6.0 knows neither `off` nor `default`, but an empty one ends its
  // backups too.
  if (backupSchedule === SCHEDULE_WORDS.off) return cleared;
  return { ...cleared, [SWARM_SCHEDULE_LABEL]: backupSchedule };
}

export function applySwarmFlags(spec: SwarmSpec, flags: SwarmFlags): SwarmSpec {
  const labels = flagLabels(flags);
  return {
    ...spec,
    ...(Object.keys(labels).length === 0 ? {} : { Labels: { ...spec.Labels, ...labels } }),
    Orchestration: {
      ...spec.Orchestration,
      ...given({ TaskHistoryRetentionLimit: flags.taskHistoryLimit }),
    },
    Raft: {
      ...spec.Raft,
      ...given({
        SnapshotInterval: flags.snapshotInterval,
        KeepOldSnapshots: flags.maxSnapshots,
      }),
    },
    Dispatcher: { ...spec.Dispatcher, ...given({ HeartbeatPeriod: flags.dispatcherHeartbeat }) },
    CAConfig: {
      ...spec.CAConfig,
      ...given({ NodeCertExpiry: flags.certExpiry, ExternalCAs: flags.externalCa }),
    },
    EncryptionConfig: { ...spec.EncryptionConfig, ...given({ AutoLockManagers: flags.autolock }) },
  } as SwarmSpec;
}

function parseExternalCa(text: string): ExternalCa {
  let ca: ExternalCa = { Protocol: "", URL: "" };
  for (const [key, raw] of parseFields(text)) {
    const value = needValue(key, raw);
    if (key === "protocol") ca = { ...ca, Protocol: value.toLowerCase() };
    else if (key === "url") ca = { ...ca, URL: value };
    else if (key === "cacert") ca = { ...ca, CACert: value };
    else ca = { ...ca, Options: { ...ca.Options, [key]: value } };
  }
  if (ca.Protocol !== "cfssl") throw invalid("use protocol=cfssl,url=…");
  if (ca.URL === "") throw invalid("an external CA needs url=…");
  return ca;
}
