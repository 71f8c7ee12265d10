/** Determines what a rollback of a deployment returns to. */
import type { Caller } from "../../../contract/api/skep-types.ts";
import type { RecordedService, StackRecord } from "../../../contract/api/stack-record-types.ts";
import { differs, isSameRelease } from "../../../contract/views/rollback-target.ts";
import { isJobSpec } from "../../../contract/views/mode.ts";
import { isPaused } from "../../../contract/views/snapshot.ts";
import { tally } from "../../../client/progress/tally.ts";
import {
  isTouched,
  isTrusted,
  parsePrevious,
  previousText,
  specAt,
  type Earlier,
  type Live,
  type Previous,
} from "./previous.ts";
import { SCHEDULE_LABEL } from "../../../contract/api/labels.ts";
import { isStopped, keepingStop } from "../../../contract/views/stopped.ts";

/** What a deployment does to a service. A stop or a start alone is neither. */
export type Action = "write" | "remove";

/** Whether nothing shows that the service's current spec works. */
function isUnproven(live: Live): boolean {
  const { service, tasks } = live;
  const state = service.UpdateStatus?.State;
  if (isPaused(service)) return true;
  if (service.Spec.Labels?.[SCHEDULE_LABEL]) return false;
  if (isStopped(service.Spec))
    return state === "updating" || (tasks.length === 0 && live.newest.size > 0);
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
  const target =
    action === "write"
      ? { Revision: current }
      : { Spec: keepingStop(live.spec, live.service.Spec) };
  return { Name, ID: live.service.ID, ...target, Deployed, IsUnproven: isUnproven(live) };
}

/**
 * The record for a deployment with `actions`. If it continues or repairs the last one, which has failed or was cut off,
 * the record still describes the stack before that.
 */
function previousOf(
  actions: ReadonlyMap<string, Action>,
  live: ReadonlyMap<string, Live>,
  last: Previous | undefined,
  now: Pick<Previous, "Files" | "Origins" | "Release">,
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
  if (!last || !isRepair) return { Services, ...now, Skipped: 0 };
  const IsForeign = carried.some(({ Spec }) => Spec);
  return {
    Services,
    Files: last.Files,
    Origins: last.Origins,
    Release: last.Release,
    Skipped: carried.length > 0 ? last.Skipped + 1 : 0,
    IsForeign,
  };
}

/**
 * The record that applies after the deployment, and its text. That is the present one if no service changes, and empty for the
 * first deployment.
 */
export function nextPrevious(
  actions: ReadonlyMap<string, Action>,
  live: ReadonlyMap<string, Live>,
  { record, services }: { record: StackRecord | undefined; services: readonly RecordedService[] },
  caller: Pick<Caller, "Name" | "Label">,
): { readonly previous: Previous | undefined; readonly text: string } {
  const { Previous: text = "", Files: files, Releases = [], PreviousWriter } = record ?? {};
  const last = parsePrevious(text);
  if (actions.size === 0) return { previous: last, text };
  if (live.size === 0) return { previous: undefined, text: "" };
  const Files = files ? { Data: Buffer.from(files).toString("base64") } : undefined;
  const Release = Releases.at(-1)?.Number;
  const next = previousOf(actions, live, last, { Files, Origins: services, Release });
  const IsForeign = next.IsForeign && last && !isTrusted(caller, PreviousWriter, last);
  return { previous: next, text: previousText({ ...next, IsForeign }) };
}
