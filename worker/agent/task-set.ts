import { cancelled, onAbort } from "../../lib/abort.ts";
import { sleep } from "../../lib/clock.ts";
import { Condition } from "../../lib/condition.ts";
import { isSwarmError, SwarmError, unavailable } from "../../lib/errors.ts";
import type { Random } from "../../lib/random.ts";
import { retry, type RetryOptions } from "../../lib/retry.ts";
import { Scope } from "../../lib/scope.ts";
import { hasImplicitVolumes } from "../../model/data/image-volumes.ts";
import { isSameReplica, replicaOfTask } from "../../model/data/volume-copies.ts";
import { isWanted } from "../../model/task-state.ts";
import { configIds, secretIds } from "../../model/workload.ts";
import { make } from "../../proto/codec.ts";
import {
  Interruption,
  TaskState,
  type PortConfig,
  type Task,
  type TaskStatus,
} from "../../proto/generated.ts";
import { interrupted } from "../runtime/interruption.ts";
import type { Runtime, TaskController, TaskFiles } from "../runtime/runtime.ts";
import type { NodeVolumes } from "../volumes/node-volumes.ts";
import type { Assignments, TaskChanges } from "./assignments.ts";
import { HostModePorts } from "./host-mode-ports.ts";
import type { Reporter } from "./reporter.ts";
import { TaskRunner, type RunnerModules } from "./task-runner.ts";
import type { StoredTask, TaskChange, TaskStore } from "./task-store.ts";

/** Retries while the runtime is not available yet: for about eight minutes. */
const ADOPTION: RetryOptions = {
  backoff: { firstMs: 250, maxMs: 5_000, factor: 2 },
  attemptsMax: 100,
};
/** Retries of a removal: for about five minutes in all. */
const REMOVAL: RetryOptions = {
  backoff: { firstMs: 1_000, maxMs: 30_000, factor: 2 },
  attemptsMax: 15,
  when: () => true,
};

export interface TaskSetModules extends Omit<
  RunnerModules,
  "files" | "record" | "beforeStart" | "whenAcknowledged"
> {
  readonly random: Random;
  readonly runtime: Runtime;
  readonly store: TaskStore;
  readonly reporter: Reporter;
  readonly assignments: Assignments;
  readonly volumes: Pick<NodeVolumes, "apply" | "path">;
  /** Gets all ports that containers have in host mode. A container starts only after it has succeeded. @default nothing to do */
  readonly onHostModePorts?: (ports: readonly PortConfig[]) => Promise<void>;
}

/** Interval between attempts to store a new task on a disk that cannot be written. */
const SAVE_RETRY_MS = 5_000;
/** After this many attempts the task is abandoned, so that another node takes it. */
const SAVE_ATTEMPTS_MAX = 3;

/** A task of this node, with the scope of its loop. */
interface Entry {
  readonly runner: TaskRunner;
  readonly scope: Scope;
}

function filesOf(
  task: Task,
  { assignments, volumes }: Pick<TaskSetModules, "assignments" | "volumes">,
): TaskFiles {
  const allowed = allowedFiles(task);
  const get = <T>(what: string, id: string, value: T | undefined): T => {
    if (!allowed.has(id))
      throw new SwarmError("denied", `task not authorized to access ${what} ${id}`);
    if (value !== undefined) return value;
    if (assignments.has(task.id))
      throw new SwarmError("not-found", `${what} ${id} no longer exists in the swarm`);
    throw unavailable(`${what} ${id} has not arrived from the managers yet`);
  };
  return {
    secret: (id) => get("secret", id, assignments.secret(id)),
    config: (id) => get("config", id, assignments.config(id)),
    volume: (id) => volumes.path(id),
  };
}

function allowedFiles({ spec }: Task): ReadonlySet<string> {
  const ids = new Set(spec?.resourceReferences ?? []);
  for (const id of secretIds(spec)) ids.add(id);
  for (const id of configIds(spec)) ids.add(id);
  return ids;
}

/**
 * The first status of a task on this node: its pending reason no longer applies. A task that the managers have already
 * ended keeps its reason.
 */
function firstStatus({ status }: Task): TaskStatus {
  const known = status ?? make("TaskStatus");
  return known.state > TaskState.RUNNING ? known : { ...known, err: "" };
}

function untilAborted(signal: AbortSignal): Promise<void> {
  return new Promise((resolve) => onAbort(signal, resolve));
}

/** All tasks of this node: stores them, runs them, and removes those that are no longer assigned. */
export class TaskSet {
  readonly #modules: TaskSetModules;
  readonly #scope: Scope;
  readonly #entries = new Map<string, Entry>();
  /** The tasks with writable storage that are no longer assigned, until they are removed. */
  readonly #leaving = new Set<Task>();
  readonly #hostModePorts = new HostModePorts();
  readonly #hasEnded = new Condition();
  readonly #listeners = new Set<(runner: TaskRunner) => void>();
  /** The number of statuses that are being stored. The reporter gets each one afterwards. */
  #storing = 0;

  constructor(modules: TaskSetModules, signal: AbortSignal) {
    this.#modules = modules;
    this.#scope = new Scope(signal);
  }

  /** Loads the tasks of the previous run: continues assigned ones and ends all others. See {@link Runtime.adopt}. */
  async open(mayDefer: boolean = false): Promise<void> {
    const { store, runtime } = this.#modules;
    const { assigned, unassigned } = await store.load();
    const { signal } = this.#scope;
    const known = new Set(assigned.map(({ task }) => task.id));
    await retry(() => runtime.adopt(known, signal, mayDefer), ADOPTION, this.#modules, signal);
    await this.#forget(unassigned);
    for (const { task, status } of assigned) this.#hostModePorts.note(task, status);
    await this.#passPortsOn();
    for (const stored of assigned) this.#add(stored, true);
  }

  /**
   * Applies an assignments message. If the disk is not writable, running tasks continue and can be stopped. Only new
   * tasks wait, because a task started without a record could be started twice.
   */
  async apply({ complete, updated, removed, volumes }: TaskChanges): Promise<void> {
    const gone = new Set(removed);
    if (complete) {
      const kept = new Set(updated.map((task) => task.id));
      for (const id of this.#entries.keys()) if (!kept.has(id)) gone.add(id);
    }
    const changes: TaskChange[] = updated.map((task) => ({ kind: "task", task }));
    for (const taskId of gone) changes.push({ kind: "unassigned", taskId });
    const isSaved = await this.#save(changes);
    this.#modules.volumes.apply(volumes);
    for (const task of updated) {
      const entry = this.#entries.get(task.id);
      if (entry) entry.runner.update(task);
      else this.#add({ task, status: firstStatus(task) }, isSaved);
    }
    for (const taskId of gone) this.#release(taskId);
  }

  get(taskId: string): TaskRunner | undefined {
    return this.#entries.get(taskId)?.runner;
  }

  runners(): readonly TaskRunner[] {
    return [...this.#entries.values()].map(({ runner }) => runner);
  }

  /** Whether every task of a service has ended, and the managers know it. */
  get isVacated(): boolean {
    const isOver = ({ task, status }: TaskRunner): boolean =>
      task.serviceId === "" || status.state > TaskState.RUNNING;
    const isReported = this.#storing === 0 && this.#modules.reporter.isAcknowledged;
    return isReported && this.runners().every(isOver);
  }

  /** Whether a task with writable storage has not ended. One that is starting writes already, and any other may start at once. */
  get hasWriters(): boolean {
    return this.runners().some(
      ({ status, isWriter }) => status.state <= TaskState.RUNNING && isWriter,
    );
  }

  /** Whether a task has been told to stop, and has not ended yet. */
  get isStopping(): boolean {
    return this.runners().some(
      ({ task, status }) =>
        task.desiredState >= TaskState.SHUTDOWN && status.state <= TaskState.RUNNING,
    );
  }

  /** Calls `listener` for every task that is new on this node from now on; returns the unsubscriber. */
  onTask(listener: (runner: TaskRunner) => void): () => void {
    this.#listeners.add(listener);
    return () => this.#listeners.delete(listener);
  }

  reportAll(): void {
    for (const { task, status } of this.runners()) this.#modules.reporter.report(task, status);
  }

  /** Removes every task and waits until all are cleaned up. */
  async clear(): Promise<void> {
    await this.apply({ complete: true, updated: [], removed: [], volumes: [] });
    await this.#scope.join();
  }

  /** Runs until the set's signal aborts; throws the error that broke a task's loop. The tasks keep running. */
  async run(): Promise<void> {
    const release = this.#modules.runtime.onRunning?.((id) => this.get(id)?.foundRunning());
    this.#scope.run(untilAborted);
    try {
      await this.#scope.join();
    } finally {
      release?.();
    }
  }

  #add(stored: StoredTask, isSaved: boolean): void {
    const runner = new TaskRunner(stored, {
      ...this.#modules,
      files: filesOf(stored.task, this.#modules),
      record: (task, status) => this.#record(task, status),
      beforeStart: async (task, signal) => {
        await this.#untilAlone(task, signal);
        this.#hostModePorts.note(task, { state: TaskState.STARTING, ports: [] });
        if (this.#hostModePorts.has(task.id))
          await this.#modules.onHostModePorts?.(this.#hostModePorts.all);
      },
      whenAcknowledged: (taskId, signal) => this.#modules.reporter.whenAcknowledged(taskId, signal),
    });
    const scope = new Scope(this.#scope.signal);
    this.#entries.set(stored.task.id, { runner, scope });
    scope.run(async (signal) => {
      if (!isSaved) await this.#untilSaved(runner, signal);
      await runner.run(signal);
    });
    this.#scope.run(() => scope.join());
    for (const listener of this.#listeners) listener(runner);
  }

  /**
   * Waits for a previous task of the replica that the managers could not wait for. Either their state was rolled back,
   * so that they do not know that task, or they gave the task up while this node was away, and it has a volume that
   * only its image declares, which no spec shows.
   */
  async #untilAlone(task: Task, signal: AbortSignal): Promise<void> {
    const isPrevious = (other: Task): boolean =>
      other.id !== task.id && isSameReplica(replicaOfTask(other), replicaOfTask(task));
    const isStopping = ({ task: other, status }: TaskRunner): boolean =>
      !isWanted(other) &&
      status.state <= TaskState.RUNNING &&
      isPrevious(other) &&
      hasImplicitVolumes({ ...other, status });
    while ([...this.#leaving].some(isPrevious) || this.runners().some(isStopping))
      await this.#hasEnded.wait(signal);
  }

  /** Returns whether the changes are on disk; false if the disk cannot be written now. */
  async #save(changes: readonly TaskChange[]): Promise<boolean> {
    const { store, log } = this.#modules;
    try {
      await store.save(changes);
      return true;
    } catch (error) {
      if (!isSwarmError(error, "unavailable")) throw error;
      log.error({ err: error }, "assignments could not be stored: new tasks wait");
      return false;
    }
  }

  /**
   * Returns when the task is on disk, must be stopped anyway, or was abandoned. Meanwhile its status shows the reason
   * for the wait.
   */
  async #untilSaved(runner: TaskRunner, signal: AbortSignal): Promise<void> {
    const { store, reporter, clock } = this.#modules;
    for (let attempt = 1; runner.task.desiredState < TaskState.SHUTDOWN; attempt++) {
      try {
        await store.save([{ kind: "task", task: runner.task }]);
        return;
      } catch (error) {
        if (!isSwarmError(error, "unavailable")) throw error;
        if (attempt === SAVE_ATTEMPTS_MAX)
          return runner.giveUp(interrupted(Interruption.NODE, error.message));
        reporter.report(runner.task, runner.note(error.message));
      }
      await sleep(clock, SAVE_RETRY_MS, signal);
    }
  }

  async #record(task: Task, status: TaskStatus): Promise<void> {
    const { store, reporter, log } = this.#modules;
    const { id: taskId } = task;
    this.#storing++;
    if (this.#hostModePorts.note(task, status)) await this.#passPortsOn();
    try {
      await store.save([{ kind: "status", taskId, status }]);
    } catch (error) {
      // The managers must get the status even if the disk is full. Only a restart at this moment would repeat
      // steps.
      log.error({ taskId, err: error }, "task status could not be stored");
    }
    this.#storing--;
    if (status.state > TaskState.RUNNING) this.#hasEnded.notifyAll();
    reporter.report(task, status);
  }

  /**
   * Passes the host-mode ports on to the data plane. A failure is only logged: it must not hold up running tasks, and
   * the data plane retries by itself.
   */
  async #passPortsOn(): Promise<void> {
    try {
      await this.#modules.onHostModePorts?.(this.#hostModePorts.all);
    } catch (error) {
      if (!isSwarmError(error)) throw error;
      this.#modules.log.error({ err: error }, "ports in host mode may not obey the firewall");
    }
  }

  #release(taskId: string): void {
    const entry = this.#entries.get(taskId);
    if (!entry) return;
    this.#entries.delete(taskId);
    const { task, status, isWriter } = entry.runner;
    if (status.state <= TaskState.RUNNING && isWriter) this.#leaving.add(task);
    this.#scope.run(async (signal) => {
      await entry.scope.close(cancelled("the task is no longer assigned"));
      await this.#remove(entry.runner, signal);
      if (this.#hostModePorts.forget(taskId)) await this.#passPortsOn();
      this.#leaving.delete(task);
      this.#hasEnded.notifyAll();
      this.#modules.reporter.forget(taskId);
      await this.#forget([taskId]);
    });
  }

  async #forget(taskIds: readonly string[]): Promise<void> {
    const { store, log } = this.#modules;
    if (taskIds.length === 0) return;
    try {
      await store.save(taskIds.map((taskId) => ({ kind: "removed", taskId })));
    } catch (error) {
      log.error({ taskIds, err: error }, "removed tasks stay in the store until the next start");
    }
  }

  async #remove(runner: TaskRunner, signal: AbortSignal): Promise<void> {
    const { log } = this.#modules;
    const taskId = runner.task.id;
    let controller: TaskController;
    try {
      controller = runner.controller();
    } catch (error) {
      log.debug({ taskId, err: error }, "nothing to remove: no runtime accepted the task");
      return;
    }
    try {
      if (runner.status.state === TaskState.RUNNING) await runner.settle(signal);
      await retry(() => controller.remove(signal, runner.graceNs), REMOVAL, this.#modules, signal);
    } catch (error) {
      signal.throwIfAborted();
      log.error(
        { taskId, err: error },
        "task could not be removed; this is retried at the next start",
      );
    }
  }
}
