import type { StackRelease } from "../api/stack-record-types.ts";
import type { Service } from "../api/service-types.ts";

/** What a user can do about an update that is under way. */
export type Steering = "continue" | "pause" | "abort";

/** What is possible in each state; at a step that waits, there is nothing to pause (docs/services.md). */
const POSSIBLE: Readonly<Record<string, readonly Steering[]>> = {
  updating: ["pause", "abort"],
  paused: ["continue", "abort"],
  rollback_started: ["pause"],
  rollback_paused: ["continue"],
};

/** Whether the update waits until a user continues it, as one of its steps demands. */
export function waitsForUser({ UpdateStatus }: Service): boolean {
  return UpdateStatus?.Release?.Phase === "wait";
}

/** Whether the update is in a step that pauses for a time, which a user can end early. */
function isInPause({ UpdateStatus }: Service): boolean {
  return UpdateStatus?.State === "updating" && UpdateStatus.Release?.Phase === "pause";
}

/**
 * What a service's rollout is doing or waits for, if it has steps, gates (checks that must pass before it continues) or
 * unmet dependencies.
 */
export function releaseText(service: Service): string | undefined {
  const { PreStart: step } = service;
  if (step && !step.Error) return `waiting for init step ${step.Step} (job ${step.Job})`;
  const { State, Message, Release, HeldByDependency } = service.UpdateStatus ?? {};
  const isInSteps = Release !== undefined && (Release.Steps > 0 || Release.Phase === "gates");
  const hasNews = isInSteps || HeldByDependency;
  return hasNews && (State === "updating" || waitsForUser(service)) ? Message : undefined;
}

/** What a user can do about the service's update now. */
export function steering(service: Service): readonly Steering[] {
  const possible = POSSIBLE[service.UpdateStatus?.State ?? ""] ?? [];
  return isInPause(service) ? ["continue", ...possible] : possible;
}

/** The state of the latest of `releases`: `done`, or `rolled-back, last good: 3`. Empty if there is none, or a manager of 0.6.0 reports none. */
export function releaseStateText(releases: readonly StackRelease[]): string {
  const latest = releases.at(-1);
  const serving = releases.find((one) => one.IsServing && one !== latest);
  return serving ? `${latest?.State}, last good: ${serving.Number}` : (latest?.State ?? "");
}
