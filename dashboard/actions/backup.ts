/** Backups on the nodes, and restores from them. */
import { callTo, send } from "../../client/api.ts";
import type { RestorePlan } from "../../contract/api/data-types.ts";
import type { RestoreDataRequest } from "../../contract/api/request-types.ts";
import type { Service } from "../../contract/api/service-types.ts";
import { serviceName } from "../../contract/views/swarm.ts";
import { namesText } from "../../lib/counted.ts";
import { failedPrecondition, invalid } from "../../lib/errors.ts";
import { drillState, type BackupSet } from "../core/backups.ts";
import { clockText } from "../core/text.ts";
import { swarmLine, type Action } from "./action.ts";

export const RESTORE = "POST /skep/v1/volume-backups/restore";

const STORED = { isStored: true } as const;
const RESULT = "Its result appears under Backups.";

const BACKUP = {
  label: "Back up now",
  affects: [
    "This makes the same kind of backup as a schedule. If that stops or pauses a service, so does this.",
    RESULT,
  ],
} as const;

/** Makes a backup set (one backup of all volumes of a replica) of the service on the nodes, as its schedule does. */
export function backUpNow(service: Service): Action {
  const name = serviceName(service);
  const needs = "POST /skep/v1/services/:id/backup";
  return {
    ...BACKUP,
    title: `Back up the volumes of ${name}`,
    needs,
    command: () => swarmLine("backup create", name),
    run: (_, work) => work.operate(callTo(needs, { id: service.ID, body: {} }), STORED),
  };
}

function planLines({ Volumes, Stopped, Uncovered, Warnings }: RestorePlan): readonly string[] {
  return [
    ...Volumes.map(
      ({ Name, Node, SetCreatedAt = "" }) =>
        `This replaces all data in ${Name} on ${Node} with that of ${clockText(SetCreatedAt)}.`,
    ),
    ...(Stopped.length > 0 ? [`These stop for the exchange: ${namesText(Stopped)}.`] : []),
    ...Uncovered.map((text) => `Not restored: ${text}`),
    ...Warnings,
  ];
}

/**
 * The action for a restore. It does only what its dialog has shown: the managers refuse a plan that is no longer
 * current.
 */
function restore(name: string, body: RestoreDataRequest, warnings: readonly string[] = []): Action {
  let plan: RestorePlan | undefined;
  return {
    label: "Restore",
    title: `Restore ${name} from its backup`,
    needs: RESTORE,
    isDestructive: true,
    fields: [{ name: "name", label: `Type ${name} to confirm` }],
    affects: [
      ...warnings,
      "What was written since is kept only in volume NAME.skep-replaced-TIME, until you remove that.",
      RESULT,
    ],
    async forecast(api) {
      plan ??= await send(api, "POST /skep/v1/volume-backups/plan-restore", { body });
      return planLines(plan);
    },
    hasPlan: () => plan !== undefined,
    command: () =>
      swarmLine(
        "backup restore",
        ...(body.Set ? ["--set", body.Set] : []),
        body.Stack ? `project/${name}` : name,
      ),
    async run(values, work) {
      if (values("name").trim() !== name) throw invalid(`Type ${name} to confirm.`);
      if (!plan) throw failedPrecondition("Nothing was restored, as there is no plan.");
      // The restore is tied to the plan's time, so a backup made while the user reads the plan does not change it.
      const time = body.Set ? {} : { At: plan.CreatedAt };
      await work.operate(callTo(RESTORE, { body: { ...body, ...time, Planned: plan.ID } }), STORED);
    },
  };
}

/** Restores each replica of a service, or the one in `slot`, from its latest set. */
export function restoreLatest(service: Service, slot: number): Action {
  const name = serviceName(service);
  return restore(slot === 0 ? name : `${name}.${slot}`, { Service: service.ID, Slot: slot });
}

/** A restore, if the set is whole and its replica can take it. */
export function backupActions(set: BackupSet): readonly Action[] {
  const { Set: id, replica, service } = set;
  if (id === undefined || set.IsSetIncomplete || !service?.Spec.Mode?.Replicated) return [];
  const warnings = drillState(set).tone === "bad" ? ["This backup has failed its drill."] : [];
  return [restore(replica, { Service: service.ID, Set: id }, warnings)];
}

/** A backup of all volumes of a stack and, if it `hasSets`, a restore from the latest ones. */
export function stackBackupActions(name: string, hasSets: boolean): readonly Action[] {
  const needs = "POST /skep/v1/stacks/:name/backup";
  const backUp: Action = {
    ...BACKUP,
    label: "Back up all",
    title: `Back up the volumes of stack ${name}`,
    needs,
    command: () => swarmLine("backup create", `project/${name}`),
    run: (_, work) => work.operate(callTo(needs, { name, body: {} }), STORED),
  };
  const restoreAll = { ...restore(name, { Stack: name }), label: "Restore all" };
  return hasSets ? [backUp, restoreAll] : [backUp];
}
