import type { Option } from "commander";
import { operate } from "../../../client/calls/operation.ts";
import type { SetChoice } from "../../../contract/api/request-types.ts";
import { failedPrecondition, hasReason, invalid } from "../../../lib/errors.ts";
import { knownPassphrase, type PassphraseFlags } from "../../backup/passphrase.ts";
import { SUBJECT_HELP, subjectOf } from "../../backup/subject.ts";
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

function explainOldManager(cause: unknown): never {
  if (!hasReason(cause, "unknown-request")) throw cause;
  const text =
    "the backup of a project needs Skep 0.7.0 on all managers. Until then, name each service";
  throw failedPrecondition(text, { cause });
}

export function addBackupCreate(command: SwarmCommand, context: Context): void {
  command
    .argument("[SERVICE|PROJECT]", SUBJECT_HELP)
    .addOption(forceStopFlag())
    .addOption(boolFlag("q,quiet", "Suppress progress output"))
    .action(async (word: string | undefined, flags: BackupFlags) => {
      const api = await apiOf(command, context);
      const { kind, name } = await subjectOf(api, word, context);
      {
        using work = dataWorkOf(api, context, flags);
        const body = { Force: flags.force };
        if (kind === "project")
          await operate(work, "POST /skep/v1/stacks/:name/backup", { name, body }).catch(
            explainOldManager,
          );
        else await operate(work, "POST /skep/v1/services/:id/backup", { id: name, body });
      }
      context.out.write(`The volumes of ${name} are backed up.\n`);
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

/** The flags that choose a backup set (one backup of all volumes of a replica), and decrypt it. */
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
