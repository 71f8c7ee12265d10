import { updateSwarm } from "../../client/calls/swarm.ts";
import { oldKeyAdvice, readUnlockKey, unlockAdvice } from "../verbs/unlock-key.ts";
import { apiOf, givenFlags, UsageError, type SwarmCommand } from "../command.ts";
import type { Context } from "../context.ts";
import { addSwarmFlags, applySwarmFlags, type SwarmFlags } from "../flags/swarm.ts";
import { send, type Api } from "../../client/api.ts";
import type { SwarmSpec } from "../../contract/api/types.ts";
import { DEFAULTS } from "../../contract/defaults.ts";
import { countsText, deletionNotice } from "../../contract/kept-backups.ts";
import { SCHEDULE_WORDS, SWARM_SCHEDULE_LABEL } from "../../contract/options/backup-schedule.ts";
import { plainPort, wireguardPort } from "../../contract/overlay-encryption.ts";
import type { Counts } from "../../lib/keep-by-age.ts";
import { serviceName } from "../../contract/views/swarm.ts";

const DEFAULT_COUNTS: Counts = {
  last: DEFAULTS.volumeBackupsKept,
  daily: 0,
  weekly: 0,
  monthly: 0,
};

/** How many backups the swarm's schedule keeps; undefined if no user has set one. */
function keptCounts({ Labels }: SwarmSpec): Counts | undefined {
  const schedule = Labels?.[SWARM_SCHEDULE_LABEL];
  if (!schedule || schedule === SCHEDULE_WORDS.default) return undefined;
  const count = (suffix: string): number => Number(Labels[`skep.backup.keep${suffix}`] ?? 0);
  const last = count("") || DEFAULTS.volumeBackupsKept;
  return { last, daily: count("-daily"), weekly: count("-weekly"), monthly: count("-monthly") };
}

/** What the change of the swarm's spec means for the backups that exist; empty if nothing. */
async function retentionNotice(api: Api, spec: SwarmSpec, before: SwarmSpec): Promise<string> {
  const [counts, old] = [keptCounts(spec), keptCounts(before)];
  if (!counts)
    return old
      ? `The numbers of backups to keep (${countsText(old)}) are cleared too. Give them again with the next --backup-schedule.\n`
      : "";
  const wasDefault = before.Labels?.[SWARM_SCHEDULE_LABEL] === undefined;
  const notice = deletionNotice(counts, wasDefault ? DEFAULT_COUNTS : old);
  const names = (notice === "" ? [] : await send(api, "GET /services"))
    .filter(({ BackupCoverage, BackupStatus }) => BackupCoverage?.Schedule && BackupStatus)
    .map(serviceName);
  return names.length > 0 ? `Warning: of the backups of ${names.join(", ")}, ${notice}\n` : "";
}

/**
 * Names the port that a switch of overlay encryption needs. The managers refuse a switch that a node's own firewall
 * would block, but cannot see firewalls between the nodes.
 */
async function encryptionNotice(api: Api, wanted: string | undefined): Promise<string> {
  if (wanted === undefined) return "";
  const { OverlayEncryption, Cluster } = (await send(api, "GET /info")).Swarm;
  const isPlain = wanted === "off";
  if (isPlain === (OverlayEncryption === "off")) return "";
  const port = (isPlain ? plainPort : wireguardPort)(Cluster?.DataPathPort);
  return `Note: ${isPlain ? "plain" : "encrypted"} overlays need UDP port ${port} between all nodes. Check them afterwards: swarm doctor\n`;
}

export function addUpdate(command: SwarmCommand, context: Context): void {
  addSwarmFlags(command).action(async (flags: SwarmFlags) => {
    if (givenFlags(command).length === 0)
      throw new UsageError(command, "nothing to update: give a flag");
    const api = await apiOf(command, context);
    const old = flags.autolock === false ? await readUnlockKey(api) : "";
    const isEnding = flags.backupSchedule === "" || flags.backupSchedule === SCHEDULE_WORDS.off;
    const before = isEnding ? await send(api, "GET /services") : [];
    const portNotice = await encryptionNotice(api, flags.overlayEncryption);
    let replaced: SwarmSpec | undefined;
    await updateSwarm(api, (spec) => applySwarmFlags((replaced = spec), flags), context);
    if ("offsiteMinAge" in flags)
      context.err.write(
        "From the next off-site copy on, older copies are deleted unless their service keeps them. To see which: swarm backup ls\n",
      );
    context.out.write("Swarm updated.\n");
    context.err.write(portNotice);
    const ended = before.filter(({ BackupCoverage }) => BackupCoverage?.Schedule).map(serviceName);
    const volumes = ended.length > 0 ? `the volumes of ${ended.join(", ")}, nor ` : "";
    if (isEnding)
      context.err.write(
        `Warning: the swarm no longer backs up ${volumes}its state (except on managers with a --backup-dir). The backups that were made stay.\n`,
      );
    if (replaced)
      context.err.write(await retentionNotice(api, applySwarmFlags(replaced, flags), replaced));
    context.err.write(await oldKeyAdvice(api, old));
    if (flags.autolock) context.out.write(unlockAdvice(await readUnlockKey(api)));
  });
}
