import { failedPrecondition, SwarmError } from "../../lib/errors.ts";
import { send, type Api } from "../../client/api.ts";
import { tasksOf, listTasks } from "../../client/calls/tasks.ts";
import type { Context } from "../context.ts";
import { outdatedVolumes, outdatedWarning } from "../../contract/views/outdated-volumes.ts";
import { printable } from "../render/printable.ts";
import { adviceOn, portAdvice } from "./advice.ts";
import { openDisplay } from "./display.ts";
import { failureAdvice } from "./failure.ts";
import { polls } from "../../client/progress/poll.ts";
import { workOf } from "../work.ts";
import { needsOtherSpecs, ofAllSpecs, type Snapshot } from "../../contract/views/snapshot.ts";
import { PROGRESS_START, stepProgress, type ProgressState } from "../../client/progress/step.ts";
import { findTrouble, isUnplaced, type Trouble } from "../../client/progress/trouble.ts";
import { Verdicts } from "../../client/stack/verdicts.ts";
import { nodeName, serviceName } from "../../contract/views/swarm.ts";
import { sidecarFailure } from "../../contract/views/task-containers.ts";
import { UP_TO_DATE_FILTER } from "../../contract/api/extensions.ts";

export interface WatchOptions {
  readonly isQuiet: boolean;
  /** Whether the user asked for a rollback. @default false */
  readonly isRollback?: boolean;
  /** Prefix of each line of progress, when several services are watched at once. */
  readonly label?: string;
  /** Gives up when a task has been unschedulable for this long. @default never */
  readonly placementPatienceMs?: number;
  /** Fails when tasks keep failing, or when a deployment would, although the swarm goes on trying. @default false */
  readonly givesUp?: boolean;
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
  { isQuiet, isRollback = false, label, placementPatienceMs, givesUp }: WatchOptions,
): Promise<void> {
  const display = isQuiet ? undefined : openDisplay(context, label);
  const explained = new Set<Trouble["kind"]>();
  let state: ProgressState = { ...PROGRESS_START, isRollbackWanted: isRollback };
  // Earlier failures count too, because the back-off can delay the next one by minutes.
  if (givesUp) state = { ...state, failures: new Map() };
  const verdicts = givesUp
    ? new Verdicts([{ ID: id, Name: id, Changed: true }], isRollback)
    : undefined;
  let unplacedSince: number | undefined;
  for await (const snapshot of polls(() => readSnapshot(api, id), workOf(api, context))) {
    const now = context.clock.monotonic();
    const { trouble, outcome, view, state: next } = stepProgress(state, snapshot, now);
    state = next;
    display?.show(view);
    if (givesUp && trouble?.kind === "fails") {
      const loop = crashLoopIn(snapshot, state);
      if (loop) await fail(api, snapshot, loop.text, context);
    } else if (display && trouble && !explained.has(trouble.kind)) {
      explained.add(trouble.kind);
      display.print(await adviceOn(trouble, snapshot.service, api));
    }
    if (outcome.kind === "converged") {
      const advice = display ? await portAdvice(snapshot, api) : [];
      if (advice.length > 0) display?.print(advice);
      for (const one of outdatedVolumes(snapshot.service, snapshot.tasks, snapshot.activeNodes))
        context.err.write(`${printable(outdatedWarning(one))}\n`);
      const sidecar = sidecarFailure(serviceName(snapshot.service), snapshot.tasks);
      if (sidecar) context.err.write(`Warning: ${printable(sidecar)}\n`);
      return;
    }
    if (outcome.kind === "failed") await fail(api, snapshot, outcome.message, context);
    const [verdict] = verdicts?.see(new Map([[id, snapshot]]), now) ?? [];
    if (verdict?.state === "failed") await fail(api, snapshot, verdict.reason, context);
    if (verdict?.state === "unplaceable") throw new Unplaceable(verdict.reason);
    unplacedSince = trouble && isUnplaced(trouble) ? (unplacedSince ?? now) : undefined;
    if (unplacedSince !== undefined && now - unplacedSince >= (placementPatienceMs ?? Infinity))
      throw new Unplaceable(trouble?.text ?? "");
  }
}

/** Repeated failures of a task that is waiting for its restart. Those in a place that has recovered are history. */
function crashLoopIn(snapshot: Snapshot, { failures }: ProgressState): Trouble | undefined {
  const current = [...(failures ?? [])].filter(
    ([place]) => snapshot.newest.get(place)?.DesiredState === "ready",
  );
  const trouble = findTrouble(snapshot, new Map(current));
  return trouble?.kind === "fails" ? trouble : undefined;
}

async function fail(api: Api, now: Snapshot, reason: string, { err }: Context): Promise<never> {
  for (const line of await failureAdvice(api, now.service.ID, reason, true))
    err.write(`${printable(line)}\n`);
  throw failedPrecondition(reason);
}

async function readSnapshot(api: Api, id: string): Promise<Snapshot> {
  const [service, tasks, nodes] = await Promise.all([
    send(api, "GET /services/:id", { id, query: { insertDefaults: false } }),
    listTasks(api, { service: [id], [UP_TO_DATE_FILTER]: ["true"] }),
    send(api, "GET /nodes"),
  ]);
  const all = needsOtherSpecs(service, tasks) ? await tasksOf(api, id) : tasks;
  const active = nodes.filter((node) => node.Status.State !== "down");
  return {
    service,
    tasks,
    ...ofAllSpecs(all),
    activeNodes: new Map(active.map((node) => [node.ID, nodeName(node)])),
  };
}
