/** Decides when each service of a deployment runs, or has failed (docs/stacks.md, "Commands"). */
import { DEFAULTS } from "../../contract/defaults.ts";
import { SCHEDULE_LABEL } from "../../contract/api/labels.ts";
import type { Service } from "../../contract/api/service-types.ts";
import type { Deployed } from "../../contract/api/stack-types.ts";
import type { Task } from "../../contract/api/types.ts";
import { countFailures, failureText, type Failure } from "../../contract/views/failures.ts";
import { hasEnded, isPaused, isUpdating, type Snapshot } from "../../contract/views/snapshot.ts";
import { PROGRESS_START, stepProgress, type ProgressState } from "../progress/step.ts";
import { tally } from "../progress/tally.ts";
import { isUnplaced, PLACEMENT_PATIENCE_MS, type Trouble } from "../progress/trouble.ts";
import { outdatedVolumes, type OutdatedVolume } from "../../contract/views/outdated-volumes.ts";
import { waitsForUser } from "../../contract/views/rollout.ts";
import { sidecarFailure } from "../../contract/views/task-containers.ts";
import { neededBy } from "../../contract/views/dependencies.ts";
import { isJobSpec, isInComposeMode } from "../../contract/views/mode.ts";
import { entranceOf } from "../../contract/views/completion.ts";
import { placeOf } from "../../contract/views/task-place.ts";

/** How long tasks may keep failing after the other services have started. The next failure is the verdict. */
const CRASH_PATIENCE_MS = 120_000;

/** How long a service may make no progress for another reason. */
const STALL_PATIENCE_MS = DEFAULTS.updateDeadlineMs;

export interface ServiceProgress {
  readonly name: string;
  /** `converging` until there is a verdict. An `unplaceable` service has a task that no node has taken for 30 seconds. */
  readonly state: "converging" | "running" | "failed" | "unplaceable";
  /** Why it has failed, or is unplaceable. */
  readonly reason: string;
  /** Tasks that run or are complete, and how many should. */
  readonly done: number;
  readonly total: number;
  /** Whether it is not a job, and all its replicas have exited with 0. */
  readonly isComplete?: boolean;
  /** What delays it. */
  readonly trouble?: Trouble | undefined;
  /** Its existing volumes whose options differ from the spec. */
  readonly outdatedVolumes?: readonly OutdatedVolume[];
  /** Says that a task runs without one of its sidecars. */
  readonly sidecarFailure?: string;
  /** Undefined if it was removed. */
  readonly service?: Service;
}

/** What the previous poll showed of the whole stack. */
interface Around {
  /** Whether a service is starting without failures. Others may need it without saying so. */
  readonly isStarting: boolean;
  /** The same for a task that is not ready yet, which only excuses crashes. */
  readonly isWarmingUp: boolean;
  readonly states: ReadonlyMap<string, ServiceProgress["state"]>;
}

/** A service that is watched until it has a verdict. Times are monotonic milliseconds. */
class Watched {
  progress: ServiceProgress;
  isStarting = false;
  isWarmingUp = false;
  #state: ProgressState;
  #unplacedSince: number | undefined;
  #progressedAt: number | undefined;
  #doneMax = 0;
  #hasCrashed = false;
  /** Otherwise the status may be that of an earlier update. */
  #hasSeenUpdate = false;
  /** The deployment has not changed it, and no update was seen. */
  #isUntouched: boolean;
  /** The managers still watched its update when it was last judged. */
  #isWatched = false;

  constructor({ Name, Changed }: Deployed, isRollbackWanted: boolean) {
    this.#state = { ...PROGRESS_START, isRollbackWanted };
    this.#isUntouched = !Changed;
    this.progress = { name: Name, state: "converging", reason: "", done: 0, total: 0 };
  }

  see(snapshot: Snapshot | undefined, around: Around, now: number): void {
    const { name } = this.progress;
    this.isStarting = this.isWarmingUp = false;
    if (this.progress.state === "running" && this.#isWatched && hasFailedUpdate(snapshot))
      this.#isUntouched = false;
    else if (this.progress.state !== "converging") return;
    if (!snapshot) {
      this.progress = { name, state: "failed", reason: "it was removed", done: 0, total: 0 };
      return;
    }
    const { service, tasks } = snapshot;
    const before = this.#state.failures;
    const failures = countFailures(before, tasks);
    const { done, total, isConverged } = tally(snapshot, failures);
    const { State, HasConverged } = service.UpdateStatus ?? {};
    this.#isUntouched &&= !isUpdating(service) || HasConverged === true;
    this.#isWatched = State === "updating";
    this.#hasSeenUpdate ||= State === "updating" && !HasConverged;
    const seen = this.#judged(snapshot, isConverged, failures.size > 0);
    const { state, outcome, trouble } = stepProgress(this.#state, seen, now);
    this.#state = state;
    this.#unplacedSince = trouble && isUnplaced(trouble) ? (this.#unplacedSince ?? now) : undefined;
    const outdated = outdatedVolumes(service, tasks, snapshot.activeNodes);
    const more = outdated.length > 0 && { outdatedVolumes: outdated };
    const sidecar = sidecarFailure(name, tasks);
    this.progress = {
      name,
      state: "converging",
      reason: "",
      done,
      total,
      trouble,
      service,
      ...more,
      ...(sidecar && { sidecarFailure: sidecar }),
    };
    // Unchanged tasks need not run for their monitor period, but those in a crash loop also run for a moment.
    const proofMs = !before && failures.size === 0 ? 0 : DEFAULTS.updateMonitorMs;
    const isProven = this.#isUntouched && now - (state.convergedSince ?? Infinity) >= proofMs;
    // The managers have watched the release, so a second period here would protect nothing.
    const hasPassed =
      this.#hasSeenUpdate &&
      isInComposeMode(service.Spec) &&
      isConverged &&
      failures.size === 0 &&
      (State === "completed" || (State === "updating" && HasConverged));
    const crash = [...failures].find(([at, { times }]) => times > (before?.get(at)?.times ?? 0));
    const completed = outcome.kind === "converged" ? completedIn(snapshot) : 0;
    if (completed > 0) this.#complete(service, completed);
    else if (outcome.kind === "converged" || isProven || hasPassed) this.#end("running");
    else if (service.Spec.Labels?.[SCHEDULE_LABEL]) this.#end("running");
    else if (outcome.kind === "failed") this.#end("failed", outcome.message);
    else if (now - (this.#unplacedSince ?? now) >= PLACEMENT_PATIENCE_MS)
      this.#end("unplaceable", trouble?.text);
    else this.#limitWait(snapshot, around, crash?.[1], now);
  }

  /** The snapshot without the result of an update, if that says nothing about the present tasks. */
  #judged(snapshot: Snapshot, isConverged: boolean, hasFailures: boolean): Snapshot {
    const { UpdateStatus: update, ...service } = snapshot.service;
    const isOutdated = this.#isUntouched
      ? !isPaused(snapshot.service) || (isConverged && !waitsForUser(snapshot.service))
      : update?.State === "completed" && hasFailures;
    return isOutdated ? { ...snapshot, service } : snapshot;
  }

  /** Gives up on a service that makes no progress. `crash` is a failure since the previous poll. */
  #limitWait(
    { service, tasks }: Snapshot,
    around: Around,
    crash: Failure | undefined,
    now: number,
  ): void {
    const { done, total, trouble } = this.progress;
    const isHeld = tasks.some(({ Waiting }) => Waiting === "dependency");
    for (const needed of isHeld ? neededBy(service.Spec) : []) {
      const state = around.states.get(needed);
      if (state === "converging") this.#progressedAt = now;
      else if (state && state !== "running")
        return this.#end(state, `it depends on ${needed}, which does not run`);
    }
    const isBusy = tasks.some(isUnderWay);
    this.#hasCrashed ||= crash !== undefined;
    this.isStarting = isBusy && !this.#hasCrashed;
    this.isWarmingUp = !this.#hasCrashed && tasks.some((task) => task.NotReady && !hasEnded(task));
    const isExcused = around.isStarting || (around.isWarmingUp && this.#hasCrashed);
    // Updates and init steps have their own deadlines.
    const hasStep = service.PreStart && !service.PreStart.Error;
    if (isExcused || hasStep || isUpdating(service) || done > this.#doneMax)
      this.#progressedAt = now;
    this.#doneMax = Math.max(this.#doneMax, done);
    const waitedMs = now - (this.#progressedAt ??= now);
    if (crash && waitedMs >= CRASH_PATIENCE_MS)
      this.#end("failed", `its tasks keep failing: one ${failureText(crash)}`);
    else if (!isBusy && this.#state.convergedSince === undefined && waitedMs >= STALL_PATIENCE_MS)
      this.#end(
        "failed",
        `it makes no progress: ${trouble?.text ?? `${done} of ${total} tasks run`}`,
      );
  }

  #complete({ Spec }: Service, completed: number): void {
    const entrance = entranceOf(Spec);
    if (entrance)
      return this.#end(
        "failed",
        `it has ${entrance}, but has exited with 0. Start it again: swarm restart ${Spec.Name}`,
      );
    const done = this.progress.done + completed;
    const total = Math.max(done, this.progress.total);
    this.progress = { ...this.progress, done, total, isComplete: completed === total };
    this.#end("running");
  }

  #end(state: ServiceProgress["state"], reason = ""): void {
    this.progress = { ...this.progress, state, reason };
  }
}

function hasFailedUpdate(snapshot: Snapshot | undefined): boolean {
  if (!snapshot) return false;
  const { service } = snapshot;
  const isRolledBack = service.UpdateStatus?.State?.startsWith("rollback_") ?? false;
  return isRolledBack || (isPaused(service) && !waitsForUser(service));
}

/** How many replicas of a service in Compose mode have exited with 0, and have no successor. */
function completedIn({ service: { Spec }, tasks, newest }: Snapshot): number {
  if (isJobSpec(Spec) || !isInComposeMode(Spec)) return 0;
  const isLast = (task: Task): boolean =>
    task.DesiredState === "shutdown" && newest.get(placeOf(task))?.ID === task.ID;
  return tasks.filter((task) => task.Status.State === "complete" && isLast(task)).length;
}

/** Whether a node is starting the task, or running it as part of a job. */
function isUnderWay(task: Task): boolean {
  const { DesiredState: desired, Status, NodeID, NotReady, Waiting } = task;
  if (!NodeID || NotReady || Waiting || hasEnded(task)) return false;
  return desired === "complete" || (desired === "running" && Status.State !== "running");
}

/** The progress of all services of a deployment. A verdict is final, unless the update that it has accepted fails while others are awaited. */
export class Verdicts {
  readonly #watched: ReadonlyMap<string, Watched>;

  constructor(deployed: readonly Deployed[], isRollback = false) {
    this.#watched = new Map(deployed.map((one) => [one.ID, new Watched(one, isRollback)]));
  }

  /** Evaluates a poll, whose snapshots are by service ID; `now` is monotonic milliseconds. */
  see(snapshots: ReadonlyMap<string, Snapshot>, now: number): readonly ServiceProgress[] {
    const all = [...this.#watched.values()];
    const around: Around = {
      isStarting: all.some(({ isStarting }) => isStarting),
      isWarmingUp: all.some(({ isWarmingUp }) => isWarmingUp),
      states: new Map(all.map(({ progress }) => [progress.name, progress.state])),
    };
    for (const [id, one] of this.#watched) one.see(snapshots.get(id), around, now);
    return all.map(({ progress }) => progress);
  }
}
