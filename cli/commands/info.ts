import { swarmScheduleText } from "../../contract/views/backups.ts";
import { waitsForVolumes } from "../../contract/views/volumes.ts";
import { formatDuration } from "../../lib/units.ts";
import type { Cluster, Info, Labels, SwarmInfo } from "../../contract/api/types.ts";
import { apiOf, type SwarmCommand } from "../command.ts";
import type { Context } from "../context.ts";
import { addAnswerFlags, printAnswer, type AnswerFlags } from "../verbs/answer.ts";
import { send } from "../../client/api.ts";

export function addInfo(command: SwarmCommand, context: Context): void {
  addAnswerFlags(command, "f").action(async (flags: AnswerFlags) => {
    const api = await apiOf(command, context);
    const info = await send(api, "GET /info");
    printAnswer(info, flags, () => infoText(info, api.usedUrl?.() ?? api.endpoint.url), context);
    for (const warning of info.Swarm.Warnings ?? []) context.err.write(`${warning}\n`);
  });
}

/** The swarm section of `docker info`, and the address of swarmd. */
export function infoText({ Name, Swarm }: Info, url: string): string {
  const lines: string[] = [`Host: ${url}`];
  if (Name) lines.push(`Name: ${Name}`);
  lines.push(`Swarm: ${Swarm.LocalNodeState}`);
  if (Swarm.LocalNodeState !== "inactive") lines.push(...memberLines(Swarm));
  return `${lines.join("\n")}\n`;
}

function memberLines(swarm: SwarmInfo): readonly string[] {
  const lines = [` NodeID: ${swarm.NodeID}`];
  if (swarm.Error) lines.push(` Error: ${swarm.Error}`);
  lines.push(` Is Manager: ${swarm.ControlAvailable}`);
  if (swarm.Cluster && swarm.ControlAvailable) lines.push(...clusterLines(swarm, swarm.Cluster));
  lines.push(` Node Address: ${swarm.NodeAddr}`);
  const managers = (swarm.RemoteManagers ?? []).map((manager) => manager.Addr).toSorted();
  if (managers.length > 0)
    lines.push(" Manager Addresses:", ...managers.map((addr) => `  ${addr}`));
  return lines;
}

function clusterLines(swarm: SwarmInfo, cluster: Cluster): readonly string[] {
  const { Spec: spec } = cluster;
  return [
    ` ClusterID: ${cluster.ID}`,
    ...(swarm.Managers === undefined ? [] : [` Managers: ${swarm.Managers}`]),
    ...(swarm.Nodes === undefined ? [] : [` Nodes: ${swarm.Nodes}`]),
    ...(cluster.DefaultAddrPool?.length
      ? [` Default Address Pool: ${cluster.DefaultAddrPool.join("  ")}`]
      : []),
    ...(cluster.SubnetSize ? [` SubnetSize: ${cluster.SubnetSize}`] : []),
    ...(cluster.DataPathPort ? [` Data Path Port: ${cluster.DataPathPort}`] : []),
    ...(swarm.OverlayEncryption ? [` Overlay Encryption: ${swarm.OverlayEncryption}`] : []),
    " Orchestration:",
    `  Task History Retention Limit: ${spec.Orchestration?.TaskHistoryRetentionLimit ?? 0}`,
    ...placementLines(spec.Labels ?? {}),
    `  Volume Policy: ${waitsForVolumes(swarm) ? "wait" : "start-empty"}`,
    ` Backup Schedule: ${swarmScheduleText(swarm)}`,
    " Raft:",
    `  Snapshot Interval: ${spec.Raft?.SnapshotInterval ?? 0}`,
    `  Number of Old Snapshots to Retain: ${spec.Raft?.KeepOldSnapshots ?? 0}`,
    `  Heartbeat Tick: ${spec.Raft?.HeartbeatTick ?? 0}`,
    `  Election Tick: ${spec.Raft?.ElectionTick ?? 0}`,
    " Dispatcher:",
    `  Heartbeat Period: ${formatDuration(spec.Dispatcher?.HeartbeatPeriod ?? 0)}`,
    " CA Configuration:",
    `  Expiry Duration: ${formatDuration(spec.CAConfig?.NodeCertExpiry ?? 0)}`,
    `  Force Rotate: ${spec.CAConfig?.ForceRotate ?? 0}`,
    ` Autolock Managers: ${spec.EncryptionConfig?.AutoLockManagers ?? false}`,
    ` Root Rotation In Progress: ${cluster.RootRotationInProgress ?? false}`,
  ];
}

const GRACE_TITLES: Labels = {
  "skep.replace-after.stateless": "Replace Stateless Tasks After",
  "skep.replace-after.stateful": "Replace Stateful Tasks After",
  "skep.restart-grace": "Restart Grace",
  "skep.reboot-grace": "Reboot Grace",
};

/** Settings for placement, rebalancing and absent nodes that differ from the defaults. */
function placementLines(labels: Labels): readonly string[] {
  const strategy = labels["skep.strategy"];
  const moves = labels["skep.rebalance.max-moves"];
  const interval = labels["skep.rebalance.interval"] ?? "10m";
  const warmUp = labels["skep.rebalance.warm-up"] ?? "5m";
  return [
    ...(strategy ? [`  Placement Strategy: ${strategy}`] : []),
    ...(moves
      ? [`  Rebalance: up to ${moves} tasks in ${interval}, to nodes up for ${warmUp}`]
      : []),
    ...Object.entries(GRACE_TITLES).flatMap(([label, title]) =>
      labels[label] ? `  ${title}: ${labels[label]}` : [],
    ),
  ];
}
