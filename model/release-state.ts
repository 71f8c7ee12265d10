/**
 * The states of a stack's releases (its numbered deployments). The latest release's state is computed from the services
 * until it is final, and is then stored.
 */
import type { ReleaseState } from "../contract/api/stack-record-types.ts";
import { imagesOf } from "./containers.ts";
import { nameOf } from "./owner.ts";
import { isRolledBack } from "./pre-start.ts";
import { isWaiting } from "./release.ts";
import { changedAt, rolloutsOf, type RolloutView } from "./rollout.ts";
import { slotIdOf } from "./stop-rule.ts";
import { hasFailed } from "./task-state.ts";
import { isHalted, isUpdating } from "./update-options.ts";
import { make } from "../proto/codec.ts";
import {
  TaskState,
  UpdateStatusState,
  type Service,
  type Stack,
  type StackRelease,
} from "../proto/generated.ts";

const RELEASES_MAX = 10;
const REASON_CHARS_MAX = 500;
/** Crashes within this time after a release count as failures of that release. */
const BLAMED_MS = 3_600_000;
/** A service that has not crashed for this long has recovered. */
const RECOVERED_MS = 300_000;

export interface ReleaseView extends RolloutView {
  readonly service: { by(index: "stack", key: string): Iterable<Service> };
}

function servicesOf(view: ReleaseView, { id }: Stack): readonly Service[] {
  return [...view.service.by("stack", id)].filter((one) => !one.stepOf && !one.isOneOff);
}

/**
 * What stopping `service` would hide about the release made at `sinceMs`: a failure, or an unfinished update.
 * Undefined if neither.
 */
function cutOffIn(
  view: ReleaseView,
  service: Service,
  sinceMs: number,
): "failure" | "update" | undefined {
  const { id, updateStatus: update } = service;
  const tasks = [...view.task.by("service", id)];
  if (tasks.some((task) => hasFailed(task) && (task.meta?.createdAtMs ?? 0) >= sinceMs))
    return "failure";
  if (!update || update.startedAtMs < sinceMs) return undefined;
  if (isHalted(service)) return "failure";
  return update.state === UpdateStatusState.UPDATING ? "update" : undefined;
}

function judged(
  view: ReleaseView,
  stack: Stack,
  release: StackRelease,
  nowMs: number,
): StackRelease {
  const sinceMs = release.timeMs;
  const is = (state: ReleaseState, reason = ""): StackRelease => ({
    ...release,
    state,
    reason: reason.slice(0, REASON_CHARS_MAX),
  });
  const all = servicesOf(view, stack);
  // A stopped service is assessed when it starts again. Until then, stopping it must not make a bad release look successful.
  const cutOff = all.map((one) => (one.spec?.stopped ? cutOffIn(view, one, sinceMs) : undefined));
  const failing = all[cutOff.indexOf("failure")];
  // A release without `files` was made by 0.6.0, which recorded no result, so the failure may have come long after it.
  if (failing && release.files.length > 0)
    return is("failed", `${nameOf(failing)}: it was stopped after a failure`);
  const services = all.filter(({ spec }) => !spec?.stopped);
  if (services.length === 0) return is(all.length === 0 ? "unknown" : "stopped");
  const asked = (service: Service): "update" | "nothing" | undefined => {
    const changedMs = changedAt(service);
    // If the release is a rollback, its own service rollbacks do not count as undoing it, even if they were continued later.
    const isOwn = release.returnsTo > 0 && changedMs <= sinceMs;
    if (!isOwn && (service.updateStatus?.startedAtMs ?? 0) > sinceMs) return "update";
    return changedMs > (stack.releases.at(-2)?.timeMs ?? 0) ? undefined : "nothing";
  };
  const rollouts = rolloutsOf(view, services, { nowMs, sinceMs, asked });
  const open = rollouts.flatMap((one, at) =>
    one.state === "running" ? [] : { ...one, service: services[at]! },
  );
  const isRolling = open.some(({ state }) => state === "converging");
  const undone = open.find((one) => one.isUndone && one.state === "failed");
  const [failed] = open.filter(({ state }) => state !== "converging");
  if (isRolling || (!failed && services.some(isWaiting))) return is("rolling-out");
  // A release without `files` was made by 0.6.0, which recorded no result. Failures after its update, or after a later
  // change, say nothing about it.
  const isLater = (one: Service): boolean =>
    changedAt(one) > sinceMs || one.updateStatus?.state === UpdateStatusState.COMPLETED;
  if (failed && release.files.length === 0 && open.every(({ service }) => isLater(service)))
    return is("unknown");
  if (undone) {
    // A service without revisions has only its commit time, which is a moment after the time of its release.
    const isOlder = (one: Service): boolean =>
      one.revisions.length === 0 ? changedAt(one) < sinceMs : asked(one) === "nothing";
    // The release counts as rolled back only if every service that it changed has been rolled back.
    const isWhole = all.every((one) => isOlder(one) || isRolledBack(one));
    return is(isWhole ? "rolled-back" : "failed", `${nameOf(undone.service)}: ${undone.reason}`);
  }
  if (failed) return is("failed", `${nameOf(failed.service)}: ${failed.reason}`);
  return is(cutOff.includes("update") ? "stopped" : "done");
}

/** The latest release with its present state, and whether that can no longer change. Undefined if its state is stored. */
export function openRelease(
  view: ReleaseView,
  stack: Stack,
  nowMs: number,
): { readonly release: StackRelease; readonly isFinal: boolean } | undefined {
  const latest = stack.releases.at(-1);
  if (latest?.state !== "") return undefined;
  const release = judged(view, stack, latest, nowMs);
  // The last tasks of an update can still fail it after it has reported success.
  const isWatched = servicesOf(view, stack).some((one) => isUpdating(one) && !one.spec?.stopped);
  return {
    release,
    isFinal: release.state === "rolled-back" || (release.state === "done" && !isWatched),
  };
}

/** The latest, completed `release`, marked as failed while a service that it changed keeps crashing after the monitor period. */
function withLateCrashes(
  view: ReleaseView,
  stack: Stack,
  release: StackRelease,
  nowMs: number,
): StackRelease {
  if (nowMs - release.timeMs > BLAMED_MS) return release;
  // Count only crashes since the stack's record was last written, which was when the release became done, or later.
  const doneMs = stack.meta?.updatedAtMs ?? 0;
  const crashing = servicesOf(view, stack).find((service) => {
    const changedMs = changedAt(service);
    if (changedMs > release.timeMs || changedMs <= (stack.releases.at(-2)?.timeMs ?? 0))
      return false;
    const crashes = [...view.task.by("service", service.id)].filter(
      ({ status }) => status?.state === TaskState.FAILED && status.appliedAtMs > doneMs,
    );
    const isRepeated = new Set(crashes.map(slotIdOf)).size < crashes.length;
    return isRepeated && crashes.some(({ status }) => nowMs - status!.appliedAtMs < RECOVERED_MS);
  });
  if (!crashing) return release;
  return { ...release, state: "failed", reason: `${nameOf(crashing)}: it keeps failing` };
}

/** The record with a state for each release. Skep did not store these states before 0.7.0. */
export function withReleaseStates(view: ReleaseView, stack: Stack, nowMs: number): Stack {
  const releases = stack.releases.map((release, at) => {
    const isLatest = at === stack.releases.length - 1;
    if (isLatest && release.state === "done") return withLateCrashes(view, stack, release, nowMs);
    if (release.state !== "") return release;
    return isLatest ? judged(view, stack, release, nowMs) : { ...release, state: "unknown" };
  });
  return { ...stack, releases };
}

/**
 * The record with the state of its latest release stored, if one of the `leaving` services has failed in it. Their
 * failed tasks, which are the evidence, are about to be deleted.
 */
export function withFailureKept(
  view: ReleaseView,
  stack: Stack,
  leaving: readonly Service[],
  nowMs: number,
): Stack {
  const stored = stack.releases.at(-1);
  const release = withReleaseStates(view, stack, nowMs).releases.at(-1);
  if (!release || release === stored || ["done", "unknown"].includes(release.state)) return stack;
  const kept = (one: StackRelease): Stack => ({ ...stack, releases: stack.releases.with(-1, one) });
  if (leaving.some((one) => release.reason.startsWith(`${nameOf(one)}: `))) return kept(release);
  const failing = leaving.find((one) => cutOffIn(view, one, release.timeMs) === "failure");
  if (!failing || release.state === "rolled-back") return stack;
  const reason = `${nameOf(failing)}: it was removed or scaled to 0 after a failure`;
  return kept({ ...release, state: "failed", reason });
}

interface NextRelease extends Pick<StackRelease, "timeMs" | "person"> {
  readonly files?: readonly string[];
  readonly services: readonly Service[];
  readonly returnsTo?: number | undefined;
}

/**
 * The releases of `stack` with `next` appended. Earlier releases keep the state that they have in `view`, which
 * predates the change. A rollback marks all releases after its target as rolled back.
 */
export function withRelease(
  view: ReleaseView,
  stack: Stack,
  next: NextRelease,
): readonly StackRelease[] {
  const { files = [], services, timeMs, person, returnsTo = 0 } = next;
  const images = [...new Set(services.flatMap((one) => imagesOf(one.spec?.task)))].toSorted();
  const number = (stack.releases.at(-1)?.number ?? 0) + 1;
  const earlier = withReleaseStates(view, stack, timeMs).releases.map((one) => {
    if (returnsTo > 0 && one.number > returnsTo) return { ...one, state: "rolled-back" };
    const isOpen = one.state === "rolling-out" || one.state === "stopped";
    return isOpen ? { ...one, state: "superseded" } : one;
  });
  const release = make("StackRelease", { number, timeMs, person, images, files, returnsTo });
  return [...earlier, release].slice(-RELEASES_MAX);
}
