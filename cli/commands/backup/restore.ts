/** `swarm backup restore`: shows the leader's plan, asks, and has exactly that plan carried out. */
import { send, type Api } from "../../../client/api.ts";
import { operate } from "../../../client/calls/operation.ts";
import type { PlannedVolume, RestorePlan } from "../../../contract/api/data-types.ts";
import type { RestoreDataRequest } from "../../../contract/api/request-types.ts";
import { cancelled } from "../../../lib/abort.ts";
import { ago } from "../../../lib/ago.ts";
import { namesText } from "../../../lib/counted.ts";
import { failedPrecondition, hasReason, invalid } from "../../../lib/errors.ts";
import { shellWord } from "../../../lib/words.ts";
import { SUBJECT_HELP, subjectOf, type Subject } from "../../backup/subject.ts";
import { apiOf, type SwarmCommand } from "../../command.ts";
import { confirm } from "../../confirm.ts";
import type { Context } from "../../context.ts";
import { dataWorkOf } from "../../data/data-work.ts";
import { forceStopFlag } from "../../flags/force-stop.ts";
import { boolFlag } from "../../flags/option.ts";
import { printable } from "../../render/printable.ts";
import { renderTable } from "../../render/table.ts";
import { chosenSet, setFlags, type SetFlags } from "../service/backup.ts";

interface RestoreFlags extends SetFlags {
  readonly force?: boolean;
  readonly quiet?: boolean;
  readonly undo?: boolean;
  readonly yes?: boolean;
}

function planText(name: string, plan: RestorePlan): string {
  const { Volumes, Stopped, Uncovered, UndoneAt } = plan;
  // The times of backup sets come from the leader's clock, so ages count from the time of the leader's plan.
  const age = (time: string | undefined): string =>
    ago(time, Date.parse(plan.CreatedAt)).toLowerCase();
  const rowOf = (volume: PlannedVolume): readonly string[] => [
    volume.Slot === 0 ? volume.Service : `${volume.Service}.${volume.Slot}`,
    volume.Name,
    volume.Node,
    ...(UndoneAt
      ? [volume.Source ?? "nothing: it was empty"]
      : [volume.Set ?? "", age(volume.SetCreatedAt)]),
  ];
  const headers = ["REPLICA", "VOLUME", "NODE", ...(UndoneAt ? ["GETS BACK"] : ["SET", "MADE"])];
  const lines = (texts: readonly string[]): string =>
    texts.map((text) => `${printable(text)}\n`).join("");
  return [
    lines([
      UndoneAt
        ? `This puts back the data of ${name} that was replaced ${age(UndoneAt)}:`
        : `This replaces the data of ${name} with these backups:`,
    ]),
    renderTable([headers, ...Volumes.map(rowOf)]),
    lines([
      Stopped.length > 0
        ? `These replicas stop while their volumes are exchanged: ${namesText(Stopped, Infinity)}.`
        : "No replica runs on these volumes, so none stops.",
      "The present data is kept, until you prune it.",
      ...(Uncovered.length > 0 ? ["This data is left out, and stays as it is:"] : []),
      ...Uncovered.map((text) => `  ${text}`),
      ...plan.Warnings,
    ]),
  ].join("");
}

/** Asks only on a terminal, so that scripts need no flag. */
async function mustBeWanted(
  question: string,
  flags: RestoreFlags,
  context: Context,
): Promise<void> {
  if (flags.yes || !context.terminal.isInputTTY) return;
  if (!(await confirm(printable(question), "--yes", context)))
    throw cancelled("nothing was changed");
}

/** A manager of 0.6.0 makes no plans. It can only restore a service that exists. */
async function restoreWithoutPlan(
  api: Api,
  { name }: Subject,
  { Service: id, Undo, ...body }: RestoreDataRequest,
  flags: RestoreFlags,
  context: Context,
): Promise<void> {
  if (!id || Undo)
    throw failedPrecondition(
      `${Undo ? "an undo" : "the restore of a project"} needs Skep 0.7.0 on all managers. Nothing was changed`,
    );
  context.err.write("A manager runs Skep 0.6.0, so the set cannot be shown beforehand.\n");
  await mustBeWanted(`Replace the data of ${name} with a backup?`, flags, context);
  using work = dataWorkOf(api, context, flags);
  await operate(work, "POST /skep/v1/services/:id/restore", { id, body });
}

async function restore(
  api: Api,
  word: string | undefined,
  flags: RestoreFlags,
  context: Context,
): Promise<void> {
  const { undo, at, set, passphraseFile } = flags;
  if (undo && (at ?? set ?? passphraseFile) !== undefined)
    throw invalid("--undo reads no backup, so it excludes --at, --set and --passphrase-file");
  const subject = await subjectOf(api, word, context);
  const { id, body: choice } = await chosenSet(subject.name, flags, context);
  const body: RestoreDataRequest = {
    ...choice,
    ...(subject.kind === "project" ? { Stack: subject.name, Slot: 0 } : { Service: id }),
    ...(undo && { Undo: true }),
    Force: flags.force,
  };
  const plan = await send(api, "POST /skep/v1/volume-backups/plan-restore", { body }).catch(
    async (error: unknown) => {
      // Ask for the missing service by its own route, because only that error leads to suggestions of similar names.
      if (body.Service && hasReason(error, "no-such-object"))
        await send(api, "GET /services/:id", { id });
      if (!hasReason(error, "unknown-request")) throw error;
    },
  );
  if (!plan) return await restoreWithoutPlan(api, subject, body, flags, context);
  const name = `${subject.kind} ${subject.name}`;
  context.err.write(planText(name, plan));
  await mustBeWanted(undo ? `Undo the restore of ${name}?` : `Restore ${name}?`, flags, context);
  // Fix the time, so that a backup that is made while the user reads the plan is not the one that gets restored.
  const time = !undo && set === undefined && { At: body.At ?? plan.CreatedAt };
  using work = dataWorkOf(api, context, flags);
  let isReplaced = false;
  const onProgress: typeof work.onProgress = (progress) => {
    isReplaced ||= progress.Step === "recovered" || progress.Step === "put-back";
    work.onProgress(progress);
  };
  try {
    await operate({ ...work, onProgress }, "POST /skep/v1/volume-backups/restore", {
      body: { ...body, ...time, Planned: plan.ID },
    });
  } finally {
    // Print this after a failure too: the undo is most needed if a replica does not start on the restored data.
    const spelling = shellWord(word ?? `project/${subject.name}`);
    if (isReplaced && plan.IsUndoable)
      work.onWarning(`To undo this: swarm backup restore --undo ${spelling}`);
  }
}

export function addBackupRestore(command: SwarmCommand, context: Context): void {
  command
    .argument("[SERVICE|PROJECT]", `or SERVICE.SLOT for one replica; ${SUBJECT_HELP}`)
    .addOptions(
      ...setFlags(),
      forceStopFlag(),
      boolFlag("q,quiet", "Suppress progress output"),
      boolFlag("undo", "Put back the data that the last restore has replaced"),
      boolFlag("y,yes", "Do not ask for confirmation"),
    )
    .action(async (word: string | undefined, flags: RestoreFlags) =>
      restore(await apiOf(command, context), word, flags, context),
    );
}
