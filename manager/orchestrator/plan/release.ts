import { timeAsId, type Timeline } from "../../../lib/timeline.ts";
import {
  hasGates,
  progressText,
  releaseOf,
  shareAt,
  type Releasing,
} from "../../../model/release.ts";
import { asksTheSame } from "../../../model/up-to-date.ts";
import { briefDuration, NS_PER_MS } from "../../../lib/units.ts";
import {
  GateReportVerdict,
  UpdateStatusState,
  type GateReport,
  type ReleaseProgress,
  type ReleaseStep,
  type Service,
} from "../../../proto/generated.ts";

/**
 * How long the gates of a release may stay undecided before the release fails. A release is an update that may go in
 * steps, each of which gives a share of the slots the new spec. Its gates are a command and a metric check that must
 * pass before it continues.
 */
export const GATES_WAIT_MAX_MS = 300_000;

/** The next action of a release whose current tasks are all running. */
export type ReleaseTurn =
  /** The state or the message of the update changes; the step that follows is taken in the next plan. */
  | {
      readonly kind: "goes on";
      readonly state: UpdateStatusState;
      readonly message: string;
      readonly release: ReleaseProgress;
    }
  /** Nothing happens until the given time, or an event. */
  | { readonly kind: "stays"; readonly until: number }
  /** `text` is phrased to follow "update paused …". */
  | { readonly kind: "fails"; readonly text: string }
  | { readonly kind: "is complete" };

/**
 * The service with its last good spec, while a stepwise release has not reached 100%; otherwise undefined. Tasks that
 * are restarted or created in slots outside the release's share use this spec, so that only the release's steps
 * increase the share of the new spec.
 */
export function lastGood(service: Service): Service | undefined {
  const { spec, previousSpec, updateStatus: status } = service;
  const steps = spec?.release?.steps ?? [];
  if (!spec || !previousSpec || steps.length === 0) return undefined;
  const { UPDATING, PAUSED } = UpdateStatusState;
  if (status && status.state !== UPDATING && status.state !== PAUSED) return undefined;
  // Without a status, the update has not begun yet. A status without progress belongs to an update without steps.
  if (status && !status.release) return undefined;
  if (shareAt(steps, status?.release?.step ?? 0) === 100) return undefined;
  return asksTheSame(previousSpec, spec) ? undefined : withPreviousSpec(service);
}

/** The service with its previous spec, which applies to the slots that the update has not reached. */
export function withPreviousSpec(service: Service): Service {
  const { spec, previousSpec, previousSpecVersion, updateStatus: status } = service;
  // Tasks refer to their update by its start time. Clear it, so that tasks of the previous spec do not count as part of
  // the update.
  const updateStatus = status && { ...status, startedAtMs: 0 };
  // Whether two tasks of a slot may overlap is not versioned: the user's latest setting applies to all tasks.
  const before = previousSpec && { ...previousSpec, update: spec?.update ?? null };
  return { ...service, spec: before, specVersion: previousSpecVersion, updateStatus };
}

/** The deadline of the release; Infinity = none. */
export function releaseDeadline(service: Service, timeline: Timeline): number {
  const deadlineNs = releaseOf(service)?.release.deadlineNs ?? 0;
  if (deadlineNs === 0) return Infinity;
  return timeline.deadline(service.updateStatus?.startedAtMs ?? 0, deadlineNs / NS_PER_MS);
}

/** Why the update of `service` has failed at {@link releaseDeadline}; follows "update paused …". */
export function overdueText(service: Service): string {
  const limit = briefDuration(service.spec?.release?.deadlineNs ?? 0);
  return `because it was not completed within ${limit}`;
}

/**
 * The next action of a release, once the tasks of its current share have run for the monitor period: its pause, its
 * gates, then the next step.
 */
export function nextTurn(running: Releasing, now: number, timeline: Timeline): ReleaseTurn {
  const { release, progress } = running;
  const step = release.steps[progress.step];
  if (step?.action === "wait")
    return progress.waits ? { kind: "stays", until: Infinity } : beginWait(running);
  const until = endOfPause(step, progress, timeline);
  if (until > now) return { kind: "stays", until };
  if (hasGates(release) && mustAsk(release.steps, progress.step)) {
    const turn = askGates(running, now, timeline);
    if (turn) return turn;
  }
  if (!step) return { kind: "is complete" };
  const next = { ...progress, step: progress.step + 1, stepSinceMs: now, gatesSinceMs: 0 };
  if (release.steps[next.step]?.action === "wait") return beginWait({ ...running, progress: next });
  return goesOn(progressText(release.steps, next.step), next);
}

function goesOn(
  message: string,
  release: ReleaseProgress,
  state: UpdateStatusState = UpdateStatusState.UPDATING,
): ReleaseTurn {
  return { kind: "goes on", state, message, release };
}

function beginWait({ service, release, progress }: Releasing): ReleaseTurn {
  const name = service.spec?.annotations?.name ?? service.id;
  const place = `step ${progress.step + 1} of ${release.steps.length}`;
  const message = `update waits at ${place}: continue it with 'swarm service update --continue ${name}'`;
  return goesOn(message, { ...progress, waits: true }, UpdateStatusState.PAUSED);
}

function endOfPause(
  step: ReleaseStep | undefined,
  { stepSinceMs }: ReleaseProgress,
  timeline: Timeline,
): number {
  return step?.action === "pauseNs" ? timeline.at(stepSinceMs) + step.pauseNs / NS_PER_MS : 0;
}

/**
 * Whether the gates are checked at the end of step `at`: once for each share, after the pauses that follow it. They are
 * not checked after a wait, because a user has decided.
 */
function mustAsk(steps: readonly ReleaseStep[], at: number): boolean {
  if (at >= steps.length) return steps.length === 0 || shareAt(steps, at - 1) < 100;
  return shareAt(steps, at) > 0 && steps[at + 1]?.action !== "pauseNs";
}

/** Requests a gate check, or reads its result. Undefined if the gates are open. */
function askGates(
  { service, release, progress }: Releasing,
  now: number,
  timeline: Timeline,
): ReleaseTurn | undefined {
  const { gatesSinceMs } = progress;
  const asks = `${progressText(release.steps, progress.step)}, checks its gates`;
  if (gatesSinceMs === 0) {
    // A gate report identifies its request by `gatesSinceMs`, so each request needs a unique time.
    const asked = timeAsId(service.gateReport?.gatesSinceMs ?? 0, now);
    return goesOn(asks, { ...progress, gatesSinceMs: asked });
  }
  const { verdict, reason } = answerOf(service.gateReport, gatesSinceMs);
  if (verdict === GateReportVerdict.OPEN) return undefined;
  if (verdict === GateReportVerdict.CLOSED) return { kind: "fails", text: `because ${reason}` };
  const until = timeline.deadline(gatesSinceMs, GATES_WAIT_MAX_MS);
  const why = reason || "no manager has checked them";
  if (until <= now) {
    const limit = briefDuration(GATES_WAIT_MAX_MS * NS_PER_MS);
    return {
      kind: "fails",
      text: `because its gates could not be evaluated within ${limit}: ${why}`,
    };
  }
  const message = reason === "" ? asks : `${asks}: ${reason}`;
  if (message !== service.updateStatus?.message) return goesOn(message, progress);
  return { kind: "stays", until };
}

function answerOf(
  report: GateReport | null,
  gatesSinceMs: number,
): Pick<GateReport, "verdict" | "reason"> {
  if (report?.gatesSinceMs === gatesSinceMs) return report;
  return { verdict: GateReportVerdict.UNKNOWN, reason: "" };
}
