/** Determines what a rollback of a deployment returns to. */
import type { StackRelease } from "../../../contract/api/stack-record-types.ts";
import type { StackSnapshot } from "../../../contract/stack-changes.ts";
import { differs, isSameRelease } from "../../../contract/views/rollback-target.ts";
import { isHalfUpdated, isPaused } from "../../../contract/views/lifecycle.ts";
import { keepingStop } from "../../../contract/views/stopped.ts";
import { originsIn } from "./deployed.ts";
import {
  isTouched,
  isTrusted,
  liveByName,
  parsePrevious,
  previousText,
  specAt,
  type Earlier,
  type Live,
  type Previous,
} from "./previous.ts";

/** What a deployment does to a service. Only stopping or starting it counts as neither. */
export type Action = "write" | "remove";

function hasServed(latest: StackRelease | undefined, { Services }: StackSnapshot): boolean {
  const { State = "unknown" } = latest ?? {};
  if (State === "stopped") return !Services.some(isHalfUpdated);
  return State === "done" || State === "unknown";
}

/**
 * Whether the service has a failed update, or an unfinished one that began after the stack's latest release, so that
 * the state of that release says nothing about it.
 */
function hasUnprovenUpdate({ service }: Live, latest: StackRelease | undefined): boolean {
  const changedAt = service.Revisions.find(({ Current }) => Current)?.Time ?? "";
  const isCovered = latest !== undefined && Date.parse(changedAt) <= Date.parse(latest.At);
  return isPaused(service) || (service.UpdateStatus?.State === "updating" && !isCovered);
}

/** Whether the recorded deployment has not reached the service, or has been undone for it. */
function isAsBefore(earlier: Earlier, live: Live | undefined): boolean {
  if (!live) return earlier.ID === undefined;
  const before = earlier.Spec ?? specAt(earlier, live, earlier.Revision);
  return before !== undefined && !differs(before, live.spec);
}

/** Whether the service is still as the recorded deployment left it, or has not rolled out since. */
function isAsDeployed(earlier: Earlier, live: Live | undefined): boolean {
  if (!live) return earlier.Spec !== undefined;
  const deployed = specAt(earlier, live, earlier.Deployed);
  return (
    deployed !== undefined && (isSameRelease(deployed, live.spec) || isHalfUpdated(live.service))
  );
}

/**
 * A service's entry in the rollback target. `carried` is its entry from a failed deployment, which a rollback undoes
 * together with this one.
 */
function entryOf(
  Name: string,
  action: Action | undefined,
  live: Live | undefined,
  carried: Earlier | undefined,
  IsUnproven: boolean,
): Earlier {
  // Revision 0 does not exist, so a rollback refuses if the current one is unknown.
  const current = live?.service.Revisions.find(({ Current }) => Current)?.Revision ?? 0;
  const Deployed =
    action === "write" ? (live?.service.Revisions.at(-1)?.Revision ?? 0) + 1 : current;
  if (carried) {
    const Spec = action === "remove" ? specAt(carried, live, carried.Revision) : undefined;
    return { ...carried, Spec: carried.Spec ?? Spec, Deployed };
  }
  if (!live || !action) return { Name, ID: live?.service.ID, Deployed };
  const target =
    action === "write"
      ? { Revision: current }
      : { Spec: keepingStop(live.spec, live.service.Spec) };
  return { Name, ID: live.service.ID, ...target, Deployed, IsUnproven };
}

/**
 * The rollback target after a deployment with `actions`, and its stored text. The target is the latest release if that
 * succeeded, and otherwise stays the release before. It is unchanged if no service changes, and empty for the first
 * deployment.
 */
export function nextPrevious(
  snapshot: StackSnapshot,
  actions: ReadonlyMap<string, Action>,
): { readonly previous: Previous | undefined; readonly text: string } {
  const { Previous: text = "", Files: files, Releases } = snapshot.Record ?? {};
  const last = parsePrevious(text);
  if (actions.size === 0) return { previous: last, text };
  if (snapshot.Services.length === 0) return { previous: undefined, text: "" };
  const live = liveByName(snapshot.Services);
  const latest = Releases?.at(-1);
  const isGood = hasServed(latest, snapshot);
  // If no release has succeeded yet, the target is the latest one, so that a forced rollback undoes one deployment.
  const kept = isGood || last?.Services.some(({ IsUnproven }) => IsUnproven) ? undefined : last;
  const carried = (kept?.Services.filter(isTouched) ?? []).filter(
    (one) => !isAsBefore(one, live.get(one.Name)) && isAsDeployed(one, live.get(one.Name)),
  );
  const byName = new Map(carried.map((one) => [one.Name, one]));
  const Services = [...new Set([...live.keys(), ...actions.keys(), ...byName.keys()])].map(
    (name) => {
      const now = live.get(name);
      const isUnproven = !(isGood || kept) || (now !== undefined && hasUnprovenUpdate(now, latest));
      return entryOf(name, actions.get(name), now, byName.get(name), isUnproven);
    },
  );
  const Files = files ? { Data: Buffer.from(files).toString("base64") } : undefined;
  const previous: Previous = kept
    ? {
        ...kept,
        Services,
        Skipped: carried.length > 0 ? kept.Skipped + 1 : 0,
        IsForeign: carried.some(({ Spec }) => Spec) && !isTrusted(snapshot, kept),
      }
    : { Services, Files, Origins: originsIn(snapshot), Release: latest?.Number, Skipped: 0 };
  return { previous, text: previousText(previous) };
}
