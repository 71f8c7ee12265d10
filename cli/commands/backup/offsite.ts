import { send } from "../../../client/api.ts";
import { operate } from "../../../client/calls/operation.ts";
import { ago } from "../../../lib/ago.ts";
import type { Offsite } from "../../../contract/api/offsite-types.ts";
import { SwarmError } from "../../../lib/errors.ts";
import {
  accessBody,
  addRepositoryFlags,
  readAccess,
  type RepositoryFlags,
} from "../../backup/repository-flags.ts";
import { apiOf, type SwarmCommand } from "../../command.ts";
import type { Context } from "../../context.ts";
import { dataWorkOf } from "../../data/data-work.ts";
import { printable } from "../../render/printable.ts";

const COPIED = "The swarm's state and the backups of its volumes are off-site.\n";

function offsiteText(offsite: Offsite, nowMs: number): string {
  const { Repository, CopiedAt, CheckedAt, MinAge, Error: error, Warning } = offsite;
  const { ReadPercent, AllReadSince, IsAppendOnly, Damage, RepairedAt } = offsite;
  const since = (time: string | undefined): string => (time ? ago(time, nowMs) : "never");
  const lines = [
    `Repository:  ${Repository}`,
    `Copied:      ${since(CopiedAt)}`,
    `Checked:     ${since(CheckedAt)}${CheckedAt && ReadPercent ? `, reading ${ReadPercent}% of the data` : ""}`,
    `All read:    ${AllReadSince ? `since ${since(AllReadSince).toLowerCase()}` : "not yet"}`,
    ...(MinAge ? [`Minimum age: ${MinAge}`] : []),
    ...(IsAppendOnly ? ["Append-only: yes, so Skep deletes nothing there"] : []),
    ...(Damage
      ? [`Damaged:     found ${since(Damage.FoundAt).toLowerCase()}: ${Damage.Cause}`]
      : []),
    ...(Damage?.Unreadable ?? []).map((name) => `Unreadable:  ${name}`),
    ...(RepairedAt && !Damage ? [`Repaired:    ${since(RepairedAt)}`] : []),
    ...(offsite.FullCopies ?? []).map((text) => `Full copy:   ${text}`),
    ...(error ? [`Error:       ${error}`] : []),
    ...(Warning ? [`Warning:     ${Warning}`] : []),
  ];
  return lines.map((line) => `${printable(line)}\n`).join("");
}

function addSet(command: SwarmCommand, context: Context): void {
  command.description("Set the repository, create it if it is new, and make the first copy");
  addRepositoryFlags(command).action(async (repository: string, flags: RepositoryFlags) => {
    const body = accessBody(await readAccess(repository, flags, context));
    using work = dataWorkOf(await apiOf(command, context), context, {});
    await operate(work, "POST /skep/v1/offsite", { body });
    work.onWarning(
      "The repository is set. Keep its password and credentials outside this swarm: nothing can be restored without them.",
    );
    await operate(work, "POST /skep/v1/offsite/copy", {});
    context.out.write(COPIED);
  });
}

function addCopy(command: SwarmCommand, context: Context): void {
  command.description("Copy the swarm's state and the new backups now").action(async () => {
    using work = dataWorkOf(await apiOf(command, context), context, {});
    await operate(work, "POST /skep/v1/offsite/copy", {});
    context.out.write(COPIED);
  });
}

function addShow(command: SwarmCommand, context: Context): void {
  command
    .description("Show the repository, and when it was last written and read")
    .action(async () => {
      const offsite = await send(await apiOf(command, context), "GET /skep/v1/offsite");
      if (offsite.Repository === undefined)
        throw new SwarmError(
          "not-found",
          "this swarm has no off-site repository. Next: swarm backup offsite set --help",
        );
      context.out.write(offsiteText(offsite, context.clock.now()));
    });
}

function addRm(command: SwarmCommand, context: Context): void {
  command
    .alias("remove")
    .description("Make no more copies; the repository is left as it is")
    .action(async () => {
      await send(await apiOf(command, context), "DELETE /skep/v1/offsite");
      context.out.write("No more copies are made. The repository is left as it is.\n");
    });
}

export function addOffsite(offsite: SwarmCommand, context: Context): void {
  addCopy(offsite.command("copy"), context);
  offsite.later(
    "restore",
    "Bring back a lost swarm and its data on new machines",
    async (command) => {
      (await import("./offsite-restore.ts")).addOffsiteRestore(command, context);
    },
  );
  addRm(offsite.command("rm"), context);
  addSet(offsite.command("set"), context);
  addShow(offsite.command("show"), context);
}
