import type { Option } from "commander";
import { operate } from "../../../client/calls/operation.ts";
import type { SetChoice } from "../../../contract/api/request-types.ts";
import { invalid } from "../../../lib/errors.ts";
import { knownPassphrase, type PassphraseFlags } from "../../backup/passphrase.ts";
import { apiOf, type SwarmCommand } from "../../command.ts";
import type { Context } from "../../context.ts";
import { dataWorkOf } from "../../data/data-work.ts";
import { replicaNamed } from "../../data/replica-name.ts";
import { forceStopFlag } from "../../flags/force-stop.ts";
import { boolFlag, textFlag } from "../../flags/option.ts";
import { sinceSeconds } from "../../flags/since.ts";

interface BackupFlags {
  readonly force?: boolean;
  readonly quiet?: boolean;
}

export interface SetFlags extends PassphraseFlags {
  readonly at?: string;
  readonly set?: string;
}

export function addServiceBackup(command: SwarmCommand, context: Context): void {
  command
    .argument("SERVICE")
    .addOption(forceStopFlag())
    .addOption(boolFlag("q,quiet", "Suppress progress output"))
    .action(async (id: string, flags: BackupFlags) => {
      {
        using work = dataWorkOf(await apiOf(command, context), context, flags);
        await operate(work, "POST /skep/v1/services/:id/backup", {
          id,
          body: { Force: flags.force },
        });
      }
      context.out.write(`The volumes of ${id} are backed up.\n`);
    });
}

export function addServiceDrill(command: SwarmCommand, context: Context): void {
  command
    .argument("SERVICE")
    .addOption(boolFlag("q,quiet", "Suppress progress output"))
    .action(async (id: string, flags: Pick<BackupFlags, "quiet">) => {
      {
        using work = dataWorkOf(await apiOf(command, context), context, flags);
        await operate(work, "POST /skep/v1/services/:id/drill", { id });
      }
      context.out.write(`The latest backup of ${id} has passed its drill.\n`);
    });
}

/** The flags that choose a set, and open it. */
export function setFlags(): readonly Option[] {
  return [
    textFlag(
      "at",
      "Use the last set up to this time: 2026-01-31T08:00:00Z, or 24h for a day ago (default: now)",
      "time",
    ),
    textFlag(
      "passphrase-file",
      "Read the backups' passphrase from a file (default: use the leader's)",
      "file",
    ),
    textFlag("set", "Use this set, as swarm backup ls lists it", "id"),
  ];
}

export async function chosenSet(
  name: string,
  flags: SetFlags,
  context: Context,
): Promise<{ readonly id: string; readonly body: SetChoice }> {
  const { service, slot } = replicaNamed(name);
  const { set, at, passphraseFile } = flags;
  if (set !== undefined && at !== undefined) throw invalid("give either --at or --set");
  const seconds = at === undefined ? undefined : sinceSeconds(at, context.clock.now());
  const body = {
    Slot: slot,
    ...(set !== undefined && { Set: set }),
    ...(seconds && { At: new Date(Number(seconds) * 1_000).toISOString() }),
    ...(passphraseFile !== undefined && { Passphrase: await knownPassphrase("", flags, context) }),
  };
  return { id: service, body };
}

export function addServiceRestore(command: SwarmCommand, context: Context): void {
  command
    .argument("SERVICE", "or SERVICE.SLOT for one of several replicas")
    .addOptions(...setFlags(), forceStopFlag(), boolFlag("q,quiet", "Suppress progress output"))
    .action(async (name: string, flags: BackupFlags & SetFlags) => {
      const { id, body: set } = await chosenSet(name, flags, context);
      const body = { ...set, Force: flags.force };
      using work = dataWorkOf(await apiOf(command, context), context, flags);
      await operate(work, "POST /skep/v1/services/:id/restore", { id, body });
    });
}
