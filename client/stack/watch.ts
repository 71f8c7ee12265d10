import type { Service } from "../../lib/docker-api/service-types.ts";
import type { Deployed } from "../../lib/docker-api/stack-types.ts";
import { send, type Api } from "../api.ts";
import { tasksOf, listTasks } from "../calls/tasks.ts";
import { polls } from "../progress/poll.ts";
import { needsOtherSpecs, newestTasks, type Snapshot } from "../progress/snapshot.ts";
import { PROGRESS_START, stepProgress, type ProgressState } from "../progress/step.ts";
import { tally } from "../progress/tally.ts";
import { isUnplaced, PLACEMENT_PATIENCE_MS, type Trouble } from "../progress/trouble.ts";
import { outdatedVolumes, type OutdatedVolume } from "../views/outdated-volumes.ts";
import { nodeName, tasksByService } from "../views/swarm.ts";
import type { Work } from "../work.ts";
import { UP_TO_DATE_FILTER } from "../../lib/docker-api/extensions.ts";

/** The progress of a deployed service. */
export interface ServiceProgress {
  readonly name: string;
  /** `converging` until there is a verdict. An `unplaceable` service has a task that no node has taken for 30 seconds. */
  readonly state: "converging" | "running" | "failed" | "unplaceable";
  /** Why it has failed, or is unplaceable. */
  readonly reason: string;
  /** Tasks that run or are complete, and how many should. */
  readonly done: number;
  readonly total: number;
  /** What delays it. */
  readonly trouble?: Trouble | undefined;
  /** Its existing volumes whose options differ from the spec. */
  readonly outdatedVolumes?: readonly OutdatedVolume[];
  /** Undefined if it was removed. */
  readonly service?: Service;
}

/** A service that is watched until it has a verdict. */
class Watched {
  progress: ServiceProgress;
  #state: ProgressState = PROGRESS_START;
  #unplacedSince: number | undefined;
  readonly #isChanged: boolean;

  constructor({ Name, Changed }: Deployed) {
    this.#isChanged = Changed;
    this.progress = { name: Name, state: "converging", reason: "", done: 0, total: 0 };
  }

  /** Evaluates the result of a poll; `now` is monotonic milliseconds. */
  see(snapshot: Snapshot | undefined, now: number): void {
    const { name, state: before } = this.progress;
    if (before !== "converging") return;
    if (!snapshot) {
      this.progress = { name, state: "failed", reason: "it was removed", done: 0, total: 0 };
      return;
    }
    const { service } = snapshot;
    const { state, outcome, trouble } = stepProgress(this.#state, snapshot, now);
    this.#state = state;
    const { done, total, isConverged } = tally(snapshot, state.failures ?? new Map());
    this.#unplacedSince = trouble && isUnplaced(trouble) ? (this.#unplacedSince ?? now) : undefined;
    const set = (verdict: ServiceProgress["state"], reason = ""): void => {
      const outdated = outdatedVolumes(service, snapshot.tasks, snapshot.activeNodes);
      const more = outdated.length > 0 && { outdatedVolumes: outdated };
      this.progress = { name, state: verdict, reason, done, total, trouble, service, ...more };
    };
    // Unchanged tasks do not have to run for the monitor period first.
    const isUntouched = !this.#isChanged && !isUpdating(service);
    if (outcome.kind === "converged" || (isUntouched && isConverged)) set("running");
    else if (outcome.kind === "failed") set("failed", outcome.message);
    else if (now - (this.#unplacedSince ?? now) >= PLACEMENT_PATIENCE_MS)
      set("unplaceable", trouble?.text);
    else set("converging");
  }
}

function isUpdating({ UpdateStatus: update }: Service): boolean {
  return update?.State === "updating" || update?.State === "rollback_started";
}

/** Waits until each deployed service has a verdict, and returns those. `onProgress` is called after each poll. */
export async function waitForStack(
  work: Work,
  deployed: readonly Deployed[],
  onProgress: (services: readonly ServiceProgress[]) => void | Promise<void>,
): Promise<readonly ServiceProgress[]> {
  const watched = new Map(deployed.map((one) => [one.ID, new Watched(one)]));
  let services: readonly ServiceProgress[] = [];
  for await (const snapshots of polls(() => readSnapshots(work.api, [...watched.keys()]), work)) {
    for (const [id, one] of watched) one.see(snapshots.get(id), work.clock.monotonic());
    services = [...watched.values()].map(({ progress }) => progress);
    await onProgress(services);
    if (services.every(({ state }) => state !== "converging")) break;
  }
  return services;
}

/** The current state of the services, in three requests regardless of their number. */
async function readSnapshots(
  api: Api,
  ids: readonly string[],
): Promise<ReadonlyMap<string, Snapshot>> {
  const services = await send(api, "GET /services", { query: { filters: { id: ids } } });
  if (services.length === 0) return new Map();
  const [tasks, nodes] = await Promise.all([
    listTasks(api, { service: services.map(({ ID }) => ID), [UP_TO_DATE_FILTER]: ["true"] }),
    send(api, "GET /nodes"),
  ]);
  const active = nodes.filter((node) => node.Status.State !== "down");
  const activeNodes = new Map(active.map((node) => [node.ID, nodeName(node)]));
  const byService = tasksByService(tasks);
  const snapshots = services.map(async (service): Promise<readonly [string, Snapshot]> => {
    const own = byService.get(service.ID) ?? [];
    const all = needsOtherSpecs(service, own) ? await tasksOf(api, service.ID) : own;
    return [service.ID, { service, tasks: own, newest: newestTasks(all), activeNodes }];
  });
  return new Map(await Promise.all(snapshots));
}
