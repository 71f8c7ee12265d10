import { sleep } from "../../lib/clock.ts";
import { DEFAULTS } from "../../contract/defaults.ts";
import type { BackupSummary } from "../../contract/backup-summary.ts";
import { hasReason, isSwarmError, SwarmError } from "../../lib/errors.ts";
import { formatDuration, NS_PER_MS } from "../../lib/units.ts";
import { send, type Api } from "../../client/api.ts";
import { listVolumes } from "../../client/calls/inventory.ts";
import { restoreSwarm } from "../../client/calls/restore-swarm.ts";
import { userName } from "../../contract/views/inventory.ts";
import { openBackup } from "../backup/open-backup.ts";
import { addPassphraseFlag, type PassphraseFlags } from "../backup/passphrase.ts";
import { restoredAccessText } from "../backup/restored-access.ts";
import type { SwarmCommand } from "../command.ts";
import type { Context } from "../context.ts";
import { addDaemonFlags, withDaemon, type DaemonFlags } from "../daemon/ensure.ts";
import { addPlaceFlags, placeBody, type PlaceFlags } from "../daemon/membership.ts";
import { durationFlag } from "../flags/option.ts";
import { backupText } from "../render/backup-text.ts";

const LIST_WAIT_MS = 20_000;
const LIST_PAUSE_MS = 250;

interface RestoreFlags extends PlaceFlags, DaemonFlags, PassphraseFlags {
  /** Nanoseconds. */
  readonly nodeGrace?: number;
}

/** `swarm backup state restore`: makes this node the first manager of the swarm that is in a backup. */
export function addRestore(command: SwarmCommand, context: Context): void {
  command.argument("file|-");
  addPassphraseFlag(addDaemonFlags(addPlaceFlags(command)))
    .addOption(
      durationFlag(
        "node-grace",
        "How long nodes may take to come back before their tasks are replaced (default 5m)",
      ),
    )
    .action((file: string, flags: RestoreFlags) =>
      runRestore(file, flags, command, context).catch(nameServiceRestore),
    );
}

/** Adds advice to the errors that a user gets who passes a service's name here, and expects its data back. */
function nameServiceRestore(cause: unknown): never {
  if (!isSwarmError(cause)) throw cause;
  if (cause.code !== "not-found" && !hasReason(cause, "already-member")) throw cause;
  const text = `${cause.message}\nThis command restores a whole swarm, without the data of volumes. To restore a service's data: swarm backup restore SERVICE`;
  throw new SwarmError(cause.code, text, { cause, details: cause.details });
}

async function runRestore(
  file: string,
  flags: RestoreFlags,
  command: SwarmCommand,
  context: Context,
): Promise<void> {
  const backup = await openBackup(file, flags, context);
  const graceNs = flags.nodeGrace ?? DEFAULTS.restoredNodeGraceMs * NS_PER_MS;
  const body = { ...placeBody(flags), NodeGrace: formatDuration(graceNs) };
  const { restored, addr, advice } = await withDaemon(command, flags, context, async (api) => {
    const summary = await restoreSwarm(api, body, backup, context.signal);
    const { Swarm } = await send(api, "GET /info");
    const own = Swarm.RemoteManagers?.find(({ NodeID }) => NodeID === summary.nodeId);
    const volumes = await volumeAdvice(api, summary, context);
    const access = await restoredAccessText(api, summary);
    return { restored: summary, addr: own?.Addr ?? "", advice: volumes + access };
  });
  context.out.write(
    `Swarm restored: current node (${restored.nodeId}) is now its only manager, at ${addr}.\n\n` +
      `${backupText(restored)}\n${adviceFor(restored, addr, graceNs)}${advice}`,
  );
}

/** Names the volumes that the backup expects on this machine, and that it lacks. */
async function volumeAdvice(
  api: Api,
  { nodeId, objects }: BackupSummary,
  { clock, signal }: Context,
): Promise<string> {
  if (!objects["volumeCopy"]) return "";
  // The node's agent connects a moment after the restore.
  const untilMs = clock.monotonic() + LIST_WAIT_MS;
  let list = await listVolumes(api, { node: nodeId });
  while (list.SkippedNodes.length > 0 && clock.monotonic() < untilMs) {
    await sleep(clock, LIST_PAUSE_MS, signal);
    list = await listVolumes(api, { node: nodeId });
  }
  const [skipped] = list.SkippedNodes;
  if (skipped)
    return `\nThe volumes of this machine could not be checked: ${skipped.Reason}. Next: swarm doctor\n`;
  const lacking = list.Volumes.filter(({ Trouble }) => Trouble === "deleted");
  if (lacking.length === 0) return "";
  const lines = lacking.map(
    ({ Name, Users }) => `    ${Name} (${Users.map(userName).join(", ")})\n`,
  );
  return (
    `\nThis machine lacks these volumes. Their replicas wait, unless they have moved to another node since the backup:\n\n${lines.join("")}\n` +
    `To fill them from their backups, once the other nodes are back: swarm backup recover ${nodeId}\n` +
    `To start without the data of one: swarm volume choose VOLUME --node ${nodeId} --empty\n`
  );
}

/** Explains what is left to do on the other nodes. */
function adviceFor({ managers, objects }: BackupSummary, addr: string, graceNs: number): string {
  if ((objects["node"] ?? 0) <= 1) return "The swarm has no other nodes.\n";
  const known = managers.includes(addr)
    ? "The swarm's nodes find it at the address of an earlier manager, and their tasks keep running.\n"
    : `The swarm's nodes look for their managers at ${managers.join(", ")}. Run this on each of ` +
      `its workers, whose tasks keep running:\n\n    swarm rejoin ${addr}\n\n`;
  const grace = `What runs on nodes that have not come back after ${formatDuration(graceNs)} is started elsewhere, unless it waits for its data.\n`;
  if (managers.length <= 1) return known + grace;
  return `${known}${grace}The other earlier managers are no longer members: each has to leave the swarm and join it again.\n`;
}
