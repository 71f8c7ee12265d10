/** Records what a rollback returns to, before a deployment writes its first service. */
import { send } from "../api.ts";
import { differs, isSameRelease } from "../calls/rollback-target.ts";
import { isJobSpec } from "../calls/services.ts";
import { isPaused } from "../progress/snapshot.ts";
import { tally } from "../progress/tally.ts";
import { serviceName } from "../views/swarm.ts";
import type { Work } from "../work.ts";
import { commonLabels, filesIn, orWarn, removeConfigs } from "./kept-files.ts";
import { removedBy, type Prepared } from "./prepared.ts";
import {
  isTouched,
  isTrusted,
  nextRecord,
  parseRecord,
  readLive,
  recordsIn,
  specAt,
  type Earlier,
  type Live,
  type Previous,
} from "./previous.ts";
import { SCHEDULE_LABEL } from "../../contract/api/labels.ts";

type Action = "write" | "remove";

/** Whether nothing shows that the service's current spec works. */
function isUnproven(live: Live): boolean {
  const { service, tasks } = live;
  const state = service.UpdateStatus?.State;
  if (isPaused(service)) return true;
  if (service.Spec.Labels?.[SCHEDULE_LABEL]) return false;
  const { total, isConverged } = tally(live, new Map());
  if (isJobSpec(service.Spec) || state === "updating") return !isConverged;
  if (state !== undefined) return false;
  return (
    total > 0 &&
    !tasks.some(({ Status }) => Status.State === "running" || Status.State === "complete")
  );
}

/** Whether the recorded deployment has not reached the service, or has been undone for it. */
function isAsBefore(earlier: Earlier, live: Live | undefined): boolean {
  if (!live) return earlier.ID === undefined;
  const before = earlier.Spec ?? specAt(earlier, live, earlier.Revision);
  return before !== undefined && !differs(before, live.spec);
}

/** Whether the service is still as the recorded deployment left it, or has not run since. */
function isAsDeployed(earlier: Earlier, live: Live | undefined): boolean {
  if (!live) return earlier.Spec !== undefined;
  const deployed = specAt(earlier, live, earlier.Deployed);
  return deployed !== undefined && (isSameRelease(deployed, live.spec) || isUnproven(live));
}

/** A service's entry. `carried` is its entry from a failed deployment, which is undone together with this one. */
function entryOf(
  Name: string,
  action: Action | undefined,
  live: Live | undefined,
  carried: Earlier | undefined,
): Earlier {
  // Revision 0 does not exist, so a rollback refuses if the current one is unknown.
  const current = live?.revisions.find(({ Current }) => Current)?.Revision ?? 0;
  const Deployed = action === "write" ? (live?.revisions.at(-1)?.Revision ?? 0) + 1 : current;
  if (carried) {
    const Spec = action === "remove" ? specAt(carried, live, carried.Revision) : undefined;
    return { ...carried, Spec: carried.Spec ?? Spec, Deployed };
  }
  if (!live || !action) return { Name, ID: live?.service.ID, Deployed };
  const target = action === "write" ? { Revision: current } : { Spec: live.spec };
  return { Name, ID: live.service.ID, ...target, Deployed, IsUnproven: isUnproven(live) };
}

/**
 * The record for a deployment with `actions`. If it continues or repairs the last one, which has failed or was cut off,
 * the record still describes the stack before that.
 */
function nextPrevious(
  actions: ReadonlyMap<string, Action>,
  live: ReadonlyMap<string, Live>,
  last: Previous | undefined,
  Files: Previous["Files"],
): Previous {
  const touched = last?.Services.filter(isTouched) ?? [];
  const isRepair = touched.some((one) => {
    const now = live.get(one.Name);
    return (
      actions.has(one.Name) && (isAsBefore(one, now) || (now !== undefined && isUnproven(now)))
    );
  });
  const carried = (isRepair ? touched : []).filter(
    (one) => !isAsBefore(one, live.get(one.Name)) && isAsDeployed(one, live.get(one.Name)),
  );
  const byName = new Map(carried.map((one) => [one.Name, one]));
  const Services = [...new Set([...live.keys(), ...actions.keys(), ...byName.keys()])].map((name) =>
    entryOf(name, actions.get(name), live.get(name), byName.get(name)),
  );
  if (!last || !isRepair) return { Services, Files, Skipped: 0 };
  const IsForeign = carried.some(({ Spec }) => Spec);
  return {
    Services,
    Files: last.Files,
    Skipped: carried.length > 0 ? last.Skipped + 1 : 0,
    IsForeign,
  };
}

/**
 * Writes the record, unless the deployment changes no service or is the first.
 * If the swarm refuses the record, the stack has none. Returns the record that applies afterwards.
 */
export async function recordPrevious(
  work: Work,
  prepared: Prepared,
): Promise<Previous | undefined> {
  const { api } = work;
  const { stack, present, services } = prepared;
  const actions = new Map<string, Action>();
  for (const { name, service, changes } of services)
    if (!service || changes.length > 0) actions.set(name, "write");
  for (const service of removedBy(prepared)) actions.set(serviceName(service), "remove");
  const records = recordsIn(stack.name, present.configs);
  const [newest] = records;
  const last = newest && parseRecord(newest);
  if (actions.size === 0) return last;
  const [files] = filesIn(present.configs);
  const next = nextPrevious(actions, await readLive(api, present.services), last, files?.Spec);
  const IsForeign = next.IsForeign && newest && last && !(await isTrusted(api, newest, last));
  const body = nextRecord(stack.name, { ...next, IsForeign }, commonLabels(stack), newest);
  if (present.services.length > 0)
    await orWarn(
      work,
      send(api, "POST /configs/create", { body }),
      "This deployment cannot be rolled back as a whole",
    );
  await removeConfigs(work, records);
  return next;
}
