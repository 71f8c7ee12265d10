import type { Option } from "commander";
import { SwarmError } from "../../lib/errors.ts";
import { formatDuration } from "../../lib/units.ts";
import { VOLUME_POLICY_LABEL } from "../../lib/docker-api/labels.ts";
import type { ExternalCa, SwarmSpec } from "../../lib/docker-api/types.ts";
import type { SwarmCommand } from "../command.ts";
import { STRATEGY_LABEL } from "../spec/extension-labels.ts";
import { given, isAnyGiven } from "../spec/present.ts";
import { needValue, parseFields } from "./fields.ts";
import {
  boolFlag,
  choiceFlag,
  durationFlag,
  intFlag,
  repeatedFlag,
  textFlag,
  uintFlag,
} from "./option.ts";

/** The placement strategies. Docker has only `spread`. */
export const STRATEGIES = ["spread", "binpack", "random"];

/** Flags of `init` and `update` that set the cluster's spec. Durations are nanoseconds. */
export interface SwarmFlags {
  readonly autolock?: boolean;
  readonly certExpiry?: number;
  readonly dispatcherHeartbeat?: number;
  readonly externalCa?: readonly ExternalCa[];
  readonly maxSnapshots?: number;
  readonly rebalanceInterval?: number;
  readonly rebalanceMaxMoves?: number;
  readonly rebalanceWarmUp?: number;
  readonly rebootGrace?: string;
  readonly replaceStatefulAfter?: string;
  readonly replaceStatelessAfter?: string;
  readonly restartGrace?: string;
  readonly snapshotInterval?: number;
  readonly strategy?: string;
  readonly taskHistoryLimit?: number;
  readonly volumePolicy?: string;
}

/** `--cert-expiry`. */
export function certExpiryFlag(): Option {
  return durationFlag(
    "cert-expiry",
    "Validity period for node certificates (ns|us|ms|s|m|h) (default 2160h0m0s)",
  );
}

/** `--external-ca`. */
export function externalCaFlag(): Option {
  return repeatedFlag(
    "external-ca",
    "external-ca",
    "Specifications of one or more certificate signing endpoints",
    parseExternalCa,
  );
}

function graceFlag(name: string, what: string, byDefault: string): Option {
  return textFlag(name, `How long ${what}, or "never" (default ${byDefault})`, "duration");
}

/** Adds {@link SwarmFlags}. */
export function addSwarmFlags(command: SwarmCommand): SwarmCommand {
  return command
    .addOption(boolFlag("autolock", "Require an unlock key to start a stopped manager"))
    .addOption(certExpiryFlag())
    .addOption(
      durationFlag(
        "dispatcher-heartbeat",
        "Dispatcher heartbeat period (ns|us|ms|s|m|h) (default 5s)",
      ),
    )
    .addOption(externalCaFlag())
    .addOption(uintFlag("max-snapshots", "Number of additional Raft snapshots to retain"))
    .addOption(
      uintFlag(
        "rebalance-max-moves",
        "Maximum number of tasks to rebalance automatically per interval (default 0 = off)",
      ),
    )
    .addOption(
      durationFlag(
        "rebalance-interval",
        "Interval of automatic rebalancing (ns|us|ms|s|m|h) (default 10m)",
      ),
    )
    .addOption(
      durationFlag(
        "rebalance-warm-up",
        "How long a node must be up before tasks are moved to it (ns|us|ms|s|m|h) (default 5m)",
      ),
    )
    .addOption(
      graceFlag(
        "reboot-grace",
        "tasks with data on a machine wait for it after its shutdown",
        "5m",
      ),
    )
    .addOption(
      graceFlag(
        "replace-stateful-after",
        "a node may be silent before stateful tasks, single replicas and jobs are replaced",
        "4 heartbeats",
      ),
    )
    .addOption(
      graceFlag(
        "replace-stateless-after",
        "a node may be silent before stateless replicas are replaced",
        "3s",
      ),
    )
    .addOption(graceFlag("restart-grace", "a node keeps its tasks while swarmd restarts", "2m"))
    .addOption(
      uintFlag("snapshot-interval", "Number of log entries between Raft snapshots (default 10000)"),
    )
    .addOption(
      choiceFlag(
        "strategy",
        "Placement strategy of services that name none (spread, binpack, random) (default spread)",
        STRATEGIES,
      ),
    )
    .addOption(intFlag("task-history-limit", "Task history retention limit (default 5)"))
    .addOption(
      choiceFlag(
        "volume-policy",
        "What a replica does if it cannot run on the node with its local volumes (start-empty, wait) (default start-empty)",
        ["start-empty", "wait"],
      ),
    ) as SwarmCommand;
}

/** Whether any flag that changes the spec was given. */
export function hasSwarmFlags(flags: SwarmFlags): boolean {
  return isAnyGiven(
    flags.autolock,
    flags.certExpiry,
    flags.dispatcherHeartbeat,
    flags.externalCa,
    flags.maxSnapshots,
    flags.rebalanceInterval,
    flags.rebalanceMaxMoves,
    flags.rebalanceWarmUp,
    flags.rebootGrace,
    flags.replaceStatefulAfter,
    flags.replaceStatelessAfter,
    flags.restartGrace,
    flags.snapshotInterval,
    flags.strategy,
    flags.taskHistoryLimit,
    flags.volumePolicy,
  );
}

/** Applies the flags to `spec`. */
export function applySwarmFlags(spec: SwarmSpec, flags: SwarmFlags): SwarmSpec {
  const labels = labelsOf(flags);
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

/** Labels for the settings that Docker's spec has no field for. */
function labelsOf(flags: SwarmFlags): Readonly<Record<string, string>> {
  const duration = (value: number | undefined) =>
    value === undefined ? undefined : formatDuration(value);
  return given({
    [STRATEGY_LABEL]: flags.strategy,
    "skep.rebalance.max-moves": flags.rebalanceMaxMoves?.toString(),
    "skep.rebalance.interval": duration(flags.rebalanceInterval),
    "skep.rebalance.warm-up": duration(flags.rebalanceWarmUp),
    "skep.reboot-grace": flags.rebootGrace,
    "skep.replace-after.stateful": flags.replaceStatefulAfter,
    "skep.replace-after.stateless": flags.replaceStatelessAfter,
    "skep.restart-grace": flags.restartGrace,
    [VOLUME_POLICY_LABEL]: flags.volumePolicy,
  }) as Readonly<Record<string, string>>;
}

/** Parses `--external-ca protocol=cfssl,url=…`. */
function parseExternalCa(text: string): ExternalCa {
  let ca: ExternalCa = { Protocol: "", URL: "" };
  for (const [key, raw] of parseFields(text)) {
    const value = needValue(key, raw);
    if (key === "protocol") ca = { ...ca, Protocol: value.toLowerCase() };
    else if (key === "url") ca = { ...ca, URL: value };
    else if (key === "cacert") ca = { ...ca, CACert: value };
    else ca = { ...ca, Options: { ...ca.Options, [key]: value } };
  }
  if (ca.Protocol !== "cfssl") throw new SwarmError("invalid", "use protocol=cfssl,url=…");
  if (ca.URL === "") throw new SwarmError("invalid", "an external CA needs url=…");
  return ca;
}
