import { invalid } from "../../../lib/errors.ts";
import { formatDuration } from "../../../lib/units.ts";
import {
  PlacementStrategy,
  VolumePolicy,
  type CaConfig,
  type ClusterSpec,
  type RaftConfig,
} from "../../../proto/generated.ts";
import { checkEnum } from "./check.ts";
import { checkGrace } from "./grace.ts";
import { checkNumbers } from "./numbers.ts";
import { blockOf } from "../../../lib/subnet.ts";
import { CLUSTER_NAME, CLUSTER_NAME_REFUSAL } from "../../../model/cluster-name.ts";
import { checkSwarmBackup } from "./service.ts";

const ACCOUNT = /^([a-z][a-z0-9-]*:)?(?!(root|0+)$)\w[\w.@-]{0,63}$/;

/** Certificates must last longer than the retries of a renewal. */
const NODE_CERT_EXPIRY_NS_MIN = 3600e9;

function checkCa(ca: CaConfig | null): void {
  if (!ca) return;
  if (ca.nodeCertExpiryNs !== 0 && ca.nodeCertExpiryNs < NODE_CERT_EXPIRY_NS_MIN) {
    const least = formatDuration(NODE_CERT_EXPIRY_NS_MIN);
    throw invalid(`minimum certificate expiry time is: ${least}`);
  }
  for (const external of ca.externalCas) {
    if (external.protocol !== "cfssl" && external.protocol !== "")
      throw invalid(`unknown external CA protocol "${external.protocol}": only cfssl is known`);
    if (!external.url.startsWith("https://"))
      throw invalid(`invalid external CA URL "${external.url}": it must start with https://`);
  }
  if (ca.signingCaKey !== "" && ca.signingCaCert === "")
    throw invalid("a signing CA key needs its certificate");
  if (ca.signingCaCert !== "" && ca.signingCaKey === "")
    throw invalid("a signing CA certificate needs its key");
}

/** Raft settings of swarm mode that have no effect here: their only accepted value, and why. */
const FIXED_RAFT = [
  ["keepOldSnapshots", 0, "a manager keeps its newest snapshot only (--max-snapshots)"],
  ["heartbeatTick", 1, "the leader sends a heartbeat at every tick"],
  ["electionTick", 10, "an election begins after ten ticks without a leader"],
] as const;

/** Refuses settings that would have no effect. Values that are stored already may stay. */
function checkRaft(raft: RaftConfig | null, before: RaftConfig | null): void {
  for (const [name, fixed, why] of FIXED_RAFT) {
    const value = raft?.[name] ?? 0;
    if (value === 0 || value === fixed || value === before?.[name]) continue;
    const field = `${name.charAt(0).toUpperCase()}${name.slice(1)}`;
    throw invalid(`${field} cannot be ${value}: ${why}. Leave it at ${fixed}`);
  }
}

/** Checks the cluster's settings; `before` are the current ones. */
export function checkCluster(
  spec: ClusterSpec | null,
  before: ClusterSpec | null = null,
): ClusterSpec {
  if (!spec) throw invalid("a cluster spec is required");
  if (spec.annotations?.name !== CLUSTER_NAME) throw invalid(CLUSTER_NAME_REFUSAL);
  checkCa(spec.ca);
  if ((spec.dispatcher?.heartbeatPeriodNs ?? 0) < 0)
    throw invalid("heartbeat time period cannot be a negative duration");
  const { heartbeatTick = 0, electionTick = 0 } = spec.raft ?? {};
  if (electionTick !== 0 && electionTick <= heartbeatTick)
    throw invalid("the election tick must be greater than the heartbeat tick");
  checkRaft(spec.raft, before?.raft ?? null);
  checkEnum(spec.taskDefaults?.strategy ?? 0, PlacementStrategy, "placement strategy");
  const { intervalNs = 0, warmUpNs = null } = spec.rebalance ?? {};
  if (intervalNs < 0) throw invalid("the rebalance interval cannot be a negative duration");
  if ((warmUpNs?.value ?? 0) < 0)
    throw invalid("the rebalance warm-up cannot be a negative duration");
  checkGrace(spec.graces?.stateless, "the time until stateless tasks are replaced");
  checkGrace(spec.graces?.stateful, "the time until stateful tasks are replaced");
  checkGrace(spec.graces?.restart, "the grace period for a restart");
  checkGrace(spec.graces?.reboot, "the grace period for a reboot");
  checkEnum(spec.volumePolicy, VolumePolicy, "volume policy");
  checkSwarmBackup(spec.volumeBackup);
  if (spec.volumeBackup && spec.makesNoBackups)
    throw invalid("backups cannot both have a schedule and be switched off");
  const account = spec.processAccounts.find((entry) => !ACCOUNT.test(entry));
  if (account !== undefined)
    throw invalid(`invalid process account "${account}": use ACCOUNT or TEAM:ACCOUNT, except root`);
  // Every notification carries the name, and receivers refuse large bodies.
  if (!/^\P{Cc}{0,64}$/u.test(spec.displayName))
    throw invalid("the swarm's name has at most 64 printable characters");
  const range = spec.metrics?.clients.find((one) => blockOf(one) !== one);
  if (range !== undefined) throw invalid(`"${range}" is not a range like 192.0.2.0/24`);
  if (spec.metrics?.port && spec.metrics.clients.length === 0)
    throw invalid("a port for metrics needs the addresses that may read them (--metrics-allow)");
  checkNumbers(spec);
  return spec;
}
