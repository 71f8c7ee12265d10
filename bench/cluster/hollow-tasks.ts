import { sleep, systemClock as clock } from "../../lib/clock.ts";
import { make } from "../../proto/codec.ts";
import { TaskState, type Task, type TaskStatus } from "../../proto/generated.ts";
import type { TaskChanges } from "../../worker/agent/assignments.ts";
import type { Reporter } from "../../worker/agent/reporter.ts";
import { overlaysOf, type NodeNetwork } from "../../worker/network/node-network.ts";
import type { HollowCounts } from "./protocol.ts";

/** A task takes as long to start as a small container does, so its node reports the intermediate state. */
const START_MS = 200;

interface HollowTask {
  task: Task;
  status: TaskStatus;
}

interface HollowTasksModules {
  readonly reporter: Reporter;
  readonly network: NodeNetwork;
  readonly counts: HollowCounts;
  readonly signal: AbortSignal;
}

/** What a session needs of a `TaskSet`, for tasks that only go through their states. */
export class HollowTasks {
  readonly #all = new Map<string, HollowTask>();
  readonly #modules: HollowTasksModules;

  constructor(modules: HollowTasksModules) {
    this.#modules = modules;
  }

  /** No task can be measured or entered. */
  get(): undefined {
    return undefined;
  }

  runners(): readonly HollowTask[] {
    return [...this.#all.values()];
  }

  reportAll(): void {
    for (const { task, status } of this.#all.values()) this.#modules.reporter.report(task, status);
  }

  apply({ complete, updated, removed }: TaskChanges): void {
    const gone = new Set(complete ? this.#all.keys() : removed);
    const starting: HollowTask[] = [];
    for (const task of updated) {
      gone.delete(task.id);
      const status = task.status ?? make("TaskStatus");
      const one = this.#all.getOrInsert(task.id, { task, status });
      one.task = task;
      if (one.status.state > TaskState.RUNNING) continue;
      if (task.desiredState >= TaskState.SHUTDOWN) void this.#stop(one);
      else if (task.desiredState === TaskState.READY) this.#reach(one, TaskState.READY);
      else if (one.status.state < TaskState.STARTING) starting.push(one);
    }
    for (const id of gone) {
      const one = this.#all.get(id);
      if (one) this.#reach(one, TaskState.SHUTDOWN);
      this.#all.delete(id);
      this.#modules.reporter.forget(id);
    }
    if (starting.length > 0) void this.#start(starting);
  }

  async #start(starting: readonly HollowTask[]): Promise<void> {
    const { network, signal } = this.#modules;
    for (const one of starting) this.#reach(one, TaskState.STARTING);
    for (const { task } of starting)
      if (overlaysOf(task).length > 0) await network.join(task, signal);
    await sleep(clock, START_MS, signal);
    for (const one of starting) this.#reach(one, TaskState.RUNNING);
  }

  async #stop(one: HollowTask): Promise<void> {
    const { network, signal } = this.#modules;
    if (overlaysOf(one.task).length > 0) await network.settle(one.task, signal);
    this.#reach(one, TaskState.SHUTDOWN);
  }

  #reach(one: HollowTask, state: TaskState): void {
    const { counts, reporter } = this.#modules;
    if (one.status.state >= state) return;
    if (one.status.state === TaskState.RUNNING) counts.stopped++;
    if (state === TaskState.RUNNING) counts.started++;
    one.status = make("TaskStatus", { state, timestampMs: clock.now() });
    reporter.report(one.task, one.status);
  }
}
