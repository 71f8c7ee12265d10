import { failedPrecondition, SwarmError } from "../../lib/errors.ts";
import type { Api } from "../../client/api.ts";
import { watchRollouts } from "../../client/progress/rollouts.ts";
import type { ServiceRollout } from "../../contract/api/rollout-types.ts";
import type { Service } from "../../contract/api/service-types.ts";
import { isJobSpec } from "../../contract/views/mode.ts";
import { releaseText } from "../../contract/views/rollout.ts";
import { isRolledBack, stateRank } from "../../contract/views/lifecycle.ts";
import { isStopped } from "../../contract/views/stopped.ts";
import { serviceName } from "../../contract/views/swarm.ts";
import type { Context } from "../context.ts";
import { printable } from "../render/printable.ts";
import { workOf } from "../work.ts";
import { adviceOn, portAdvice, warnOfTasks } from "./advice.ts";
import { openDisplay } from "./display.ts";
import { failureAdvice } from "./failure.ts";
import { STEPS_TOTAL, type ProgressView } from "./render.ts";

export interface WatchOptions {
  readonly isQuiet: boolean;
  /** Whether a rollback that a user has asked for is a success. @default false */
  readonly isRollback?: boolean;
  /** Prefix of each line of progress, when several services are watched at once. */
  readonly label?: string;
  /** When to give up although the swarm goes on trying: at a time limit, or also when a task fails again. @default never, like Docker */
  readonly givesUp?: "at-limit" | "at-crash";
}

export const EXIT_UNPLACEABLE = 2;

export class Unplaceable extends SwarmError {
  constructor(reason: string) {
    super("failed-precondition", reason);
  }
}

/**
 * Shows the progress of service `id` until it has converged. Throws when it fails. Ctrl-C ends the watch with a
 * note; the service continues to converge. A change of leader in between is tolerated.
 */
export async function watchService(
  api: Api,
  id: string,
  context: Context,
  options: WatchOptions,
): Promise<void> {
  try {
    await awaitService(api, id, context, options);
  } catch (error) {
    if (!context.signal.aborted) throw error;
    context.err.write(
      `\nOperation continuing in background.\nUse "swarm service ps ${id}" to check progress.\n`,
    );
  }
}

/** Like {@link watchService}, but Ctrl-C is an error, because the service has not converged. */
export async function awaitService(
  api: Api,
  id: string,
  context: Context,
  { isQuiet, isRollback = false, label, givesUp }: WatchOptions,
): Promise<void> {
  const display = isQuiet ? undefined : openDisplay(context, label);
  const explained = new Set<string>();
  const fail = async (service: Service, reason: string): Promise<never> => {
    for (const line of await failureAdvice(api, service, reason, true))
      context.err.write(`${printable(line)}\n`);
    throw failedPrecondition(reason);
  };
  const asked = { [isRollback ? "services" : "updated"]: [id], schedules: true };
  let before: ServiceRollout | undefined;
  for await (const [rollout] of watchRollouts(workOf(api, context), asked)) {
    if (!rollout) throw new SwarmError("not-found", `service ${id} not found`);
    const { Service: service, State, Reason = "", Trouble, IsRetried } = rollout;
    display?.show(viewOf(rollout, before));
    before = rollout;
    if (givesUp === "at-crash" && Trouble?.Kind === "fails") await fail(service, Trouble.Text);
    if (display && Trouble && !explained.has(Trouble.Kind)) {
      explained.add(Trouble.Kind);
      display.print(await adviceOn(Trouble, service, api));
    }
    if (State === "running") {
      const [task] = await warnOfTasks(api, [service], context);
      const advice = display && task ? await portAdvice(service, task, api) : [];
      if (advice.length > 0) display?.print(advice);
      return;
    }
    // Keep waiting while the swarm goes on trying after a time limit, but as in Docker, only until the update has
    // ended.
    if (IsRetried && !givesUp && !service.UpdateStatus?.CompletedAt) continue;
    if (State === "failed") await fail(service, Reason);
    if (State === "unplaceable") throw new Unplaceable(Reason);
  }
}

/** Docker's progress display. `before` is the result of the previous poll. */
export function viewOf(rollout: ServiceRollout, before?: ServiceRollout): ProgressView {
  const { Service: service, Done, Total, Slots } = rollout;
  const isBack = isRolledBack(service);
  return {
    overall: isJobSpec(service.Spec)
      ? `job progress: ${Done} out of ${Total} complete`
      : `overall progress: ${isBack ? "rolling back update: " : ""}${Done} out of ${Total} tasks`,
    lines: Slots.map(({ Name, State, Delay }) => ({
      id: Name,
      text: Delay?.replaceAll("\n", " ") ?? State,
      step: Delay ? 0 : Math.min(stateRank(State) + 1, STEPS_TOTAL),
    })),
    note: isBack ? service.UpdateStatus?.Message : undefined,
    release: isStopped(service.Spec)
      ? `the service is stopped. Next: swarm start ${serviceName(service)}`
      : releaseText(service),
    verify: verifyText(rollout, before),
  };
}

function verifyText(now: ServiceRollout, before: ServiceRollout | undefined): string | undefined {
  const { Service: service, State, WatchMs, Done, Total } = now;
  if (WatchMs)
    return `verify: Waiting ${Math.ceil(WatchMs / 1_000)} seconds to verify that tasks are stable...`;
  if (State !== "running")
    return before?.WatchMs && Done < Total ? "verify: Detected task failure" : undefined;
  if (isJobSpec(service.Spec) && Total > 0) return "job complete";
  // The update is paused between its steps and waits for a user, so the service has not converged.
  if (service.UpdateStatus?.State === "paused") return undefined;
  return `verify: Service ${serviceName(service)} converged`;
}
