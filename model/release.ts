import { stepText } from "../contract/options/release.ts";
import {
  UpdateStatusState,
  type Release,
  type ReleaseProgress,
  type ReleaseStep,
  type Service,
} from "../proto/generated.ts";

type Steps = readonly ReleaseStep[];

/**
 * The share of a service's tasks, in per cent, that have the new specification at the end of step `at` of its release
 * (an update in steps).
 */
export function shareAt(steps: Steps, at: number): number {
  if (at >= steps.length) return 100;
  for (let index = at; index >= 0; index--) {
    const step = steps[index];
    if (step?.action === "perCent") return step.perCent;
  }
  return 0;
}

/** The number of slots in a share of `perCent`, rounded up so that the smallest share is one task. */
export function slotsOf(perCent: number, slots: number): number {
  return Math.ceil((perCent * slots) / 100);
}

export function progressText(steps: Steps, at: number): string {
  const step = steps[at];
  const what = step ? `step ${at + 1} of ${steps.length}, ${stepText(step)}` : "all other tasks";
  return steps.length === 0 ? "update in progress" : `update in progress: ${what}`;
}

export function hasGates({ gateCommand, gateMetric }: Release): boolean {
  return gateCommand !== "" || gateMetric !== null;
}

/** Whether the release has reached a step at which it waits until a user continues. */
export function isWaiting({ updateStatus: status }: Service): boolean {
  return status?.state === UpdateStatusState.PAUSED && status.release?.waits === true;
}

export interface Releasing {
  readonly service: Service;
  readonly release: Release;
  readonly progress: ReleaseProgress;
}

/** The release that is under way; undefined during a plain update, a rollback, or none. */
export function releaseOf(service: Service): Releasing | undefined {
  const release = service.spec?.release;
  const progress = service.updateStatus?.release;
  return release && progress ? { service, release, progress } : undefined;
}

/** The share of the slots, in per cent, that may get the current specification now. */
export function currentShare(service: Service): number {
  const running = releaseOf(service);
  return running ? shareAt(running.release.steps, running.progress.step) : 100;
}
