import { DEFAULTS } from "../../contract/defaults.ts";
import { updateSwarm } from "../../client/calls/swarm.ts";
import { undoAdvice } from "../../contract/advice.ts";
import { send, type Api } from "../../client/api.ts";
import { swarmScheduleText } from "../../contract/views/backups.ts";
import type { SwarmInfo } from "../../contract/api/types.ts";
import {
  BACKUPS_OFF_COMMAND,
  SWARM_SCHEDULE_LABEL,
} from "../../contract/options/backup-schedule.ts";
import { readUnlockKey, unlockAdvice } from "../verbs/unlock-key.ts";
import type { SwarmCommand } from "../command.ts";
import type { Context } from "../context.ts";
import { addDaemonFlags, withDaemon, type DaemonFlags } from "../daemon/ensure.ts";
import { addAddressFlags, addressBody, type AddressFlags } from "../daemon/membership.ts";
import { boolFlag, repeatedFlag, uintFlag } from "../flags/option.ts";
import { addSwarmFlags, applySwarmFlags, type SwarmFlags } from "../flags/swarm.ts";
import { printFirstToken } from "./join-token/first.ts";

interface InitFlags extends SwarmFlags, DaemonFlags, AddressFlags {
  readonly dataPathPort?: number;
  readonly defaultAddrPool?: readonly (readonly string[])[];
  readonly defaultAddrPoolMaskLength?: number;
  readonly forceNewCluster?: boolean;
}

/** `swarm init`: makes this node the first manager of a new swarm. */
export function addInit(command: SwarmCommand, context: Context): void {
  addDaemonFlags(addSwarmFlags(addAddressFlags(command)))
    .addOptions(
      uintFlag(
        "data-path-port",
        "UDP port of unencrypted overlay traffic, 1024 - 49151 (default 4789); WireGuard has the next one",
      ),
      repeatedFlag("default-addr-pool", "cidrs", "Default address pool in CIDR format", (text) =>
        text.split(","),
      ),
      uintFlag("default-addr-pool-mask-length", "Subnet mask length of the pool (default 24)"),
      boolFlag("force-new-cluster", "Force create a new cluster from current state"),
    )
    .action((flags: InitFlags) => runInit(flags, command, context));
}

async function runInit(flags: InitFlags, command: SwarmCommand, context: Context): Promise<void> {
  const { api, nodeId, isNew } = await withDaemon(command, flags, context, async (found) => {
    const { Swarm } = await send(found, "GET /info");
    const id = await send(found, "POST /swarm/init", { body: initBody(flags) });
    return { api: found, nodeId: id, isNew: Swarm.LocalNodeState === "inactive" };
  });
  context.out.write(`Swarm initialized: current node (${nodeId}) is now a manager.\n\n`);
  if (flags.forceNewCluster && isNew)
    context.err.write(
      "This swarm is empty, because swarmd found no state of an earlier one. If there is one, leave this " +
        "swarm and start swarmd with the --state-dir that holds it.\n\n",
    );
  const node = await send(api, "GET /nodes/:id", { id: nodeId });
  const cluster = await send(api, "GET /swarm");
  // A forced new cluster keeps autolock, because the API cannot tell `false` from an absent setting. So switch it off
  // here.
  if (flags.autolock === false && cluster.Spec.EncryptionConfig?.AutoLockManagers)
    await updateSwarm(api, (spec) => applySwarmFlags(spec, { autolock: false }), context);
  await printFirstToken(api, node, context);
  context.out.write(
    'To add a manager to this swarm, run "swarm join-token manager" and follow the instructions.\n',
  );
  if (flags.forceNewCluster && !isNew) {
    const { ReplacedStates } = await send(api, "GET /skep/v1/host");
    const replaced = ReplacedStates.at(-1);
    if (replaced !== undefined) context.out.write(`\n${undoAdvice(replaced)}`);
  }
  context.out.write(backupNotice((await send(api, "GET /info")).Swarm));
  await printWarnings(api, context);
  if (flags.autolock) context.out.write(unlockAdvice(await readUnlockKey(api)));
}

function backupNotice(swarm: SwarmInfo): string {
  const text = swarmScheduleText(swarm);
  if (swarm.HasDefaultBackups)
    return `\nVolumes and the swarm's state are backed up ${text}. To switch that off: ${BACKUPS_OFF_COMMAND}\n`;
  const isSet = swarm.Cluster?.Spec.Labels?.[SWARM_SCHEDULE_LABEL] !== undefined;
  return isSet ? `\nBackup schedule: ${text}\n` : "";
}

export async function printWarnings(api: Api, context: Context): Promise<void> {
  const { Swarm } = await send(api, "GET /info");
  for (const warning of Swarm.Warnings ?? []) context.err.write(`${warning}\n`);
}

function initBody(flags: InitFlags): object {
  const empty = {
    Labels: null,
    Orchestration: {},
    Raft: { ElectionTick: 0, HeartbeatTick: 0 },
    Dispatcher: {},
    CAConfig: {},
    TaskDefaults: {},
    EncryptionConfig: { AutoLockManagers: false },
  };
  return {
    ...addressBody(flags),
    DataPathPort: flags.dataPathPort ?? 0,
    ForceNewCluster: flags.forceNewCluster ?? false,
    Spec: applySwarmFlags(empty, flags),
    AutoLockManagers: flags.autolock ?? false,
    DefaultAddrPool: flags.defaultAddrPool?.flat() ?? [],
    SubnetSize: flags.defaultAddrPoolMaskLength ?? DEFAULTS.subnetBits,
  };
}
