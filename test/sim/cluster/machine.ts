import type { SeededRandom } from "../../../lib/random.ts";
import { AutoResetEvent } from "../../../lib/auto-reset-event.ts";
import { onAbort } from "../../../lib/abort.ts";
import { sleep, type Clock } from "../../../lib/clock.ts";
import { SwarmError } from "../../../lib/errors.ts";
import { make } from "../../../proto/codec.ts";
import type { Resources, Task } from "../../../proto/generated.ts";
import type {
  BeforeStop,
  OnFacts,
  Runtime,
  RuntimeDescription,
  TaskController,
  TaskExit,
  TaskFacts,
  TaskFiles,
} from "../../../worker/runtime/runtime.ts";
import type { Scheduler } from "../scheduler.ts";
import { demand } from "../violation.ts";
import { fateOf, type Fate } from "./fate.ts";
import { containersOf } from "../../../model/containers.ts";

/** A machine's state for one task. */
export interface Body {
  readonly task: Task;
  readonly fate: Fate;
  /** Whether the machine has its image. */
  prepared: boolean;
  running: boolean;
  /** What its program does while it runs. */
  phase: "starts" | "serves" | "stops";
  notReady: string;
  starts: number;
  exit: TaskExit | null;
  readonly changed: AutoResetEvent;
}

/** State shared by all machines of a run. */
export interface MachineWorld {
  readonly scheduler: Scheduler;
  /** Whether the faults are over: from then on every started program runs well. */
  readonly isCalm: () => boolean;
  /** Called when a task's program starts, ends or changes its phase. */
  readonly onChange: () => void;
  /** Called before a machine creates the container of a task. It may refuse the task. */
  readonly onPrepare?: (task: Task) => void;
  /** Called before a task's program starts. */
  readonly onStart?: (task: Task) => void;
  /** Called when a machine removes the container of a task. */
  readonly onForget?: (task: Task) => void;
  /** What a machine reports about the storage of a task that has started; undefined if there is nothing to watch. */
  readonly factsOf?: (body: Body) => Partial<TaskFacts> | undefined;
  /** @default that of fate.ts */
  readonly fateOf?: typeof fateOf;
}

/** The programs that run on a machine. Like real ones, they outlive the agent that started them. */
export class Programs {
  readonly bodies = new Map<string, Body>();
  readonly #name: string;
  readonly #world: MachineWorld;
  readonly #random: SeededRandom;
  resources: Resources;

  constructor(name: string, resources: Resources, random: SeededRandom, world: MachineWorld) {
    this.#name = name;
    this.#world = world;
    this.#random = random;
    this.resources = resources;
  }

  /** Tasks whose programs are running. */
  running(): readonly Task[] {
    const tasks: Task[] = [];
    for (const body of this.bodies.values()) if (body.running) tasks.push(body.task);
    return tasks;
  }

  get isCalm(): boolean {
    return this.#world.isCalm();
  }

  admit(task: Task): void {
    this.#world.onPrepare?.(task);
  }

  body(task: Task): Body {
    let body = this.bodies.get(task.id);
    if (!body) {
      const fate = (this.#world.fateOf ?? fateOf)(task, this.#random.split(task.id));
      body = {
        task,
        fate,
        prepared: false,
        running: false,
        phase: fate.healthyMs > 0 ? "starts" : "serves",
        notReady: "",
        starts: 0,
        exit: null,
        changed: new AutoResetEvent(),
      };
      this.bodies.set(task.id, body);
    }
    return body;
  }

  start(task: Task): void {
    const body = this.body(task);
    if (body.running) return;
    demand(body.starts === 0, "started-once", () => `${this.#name} starts task ${task.id} twice`);
    this.#world.onStart?.(task);
    body.starts++;
    body.running = true;
    this.#world.onChange();
    this.#flap(body);
    if (this.factsOf(body)) this.#watch(body);
    const { ends, healthyMs } = body.fate;
    if (healthyMs > 0)
      this.#world.scheduler.after(healthyMs * 1000, [this.#name, "healthy", task.id], () => {
        if (body.phase === "starts") this.enter(body, "serves");
      });
    if (!ends || (this.isCalm && !isWork(task))) return;
    const label = [this.#name, "program ends", task.id] as const;
    const exit = this.isCalm ? { code: 0, error: "" } : ends.exit;
    this.#world.scheduler.after(ends.afterMs * 1000, label, () => this.end(body, exit));
  }

  #watch(body: Body): void {
    const label = [this.#name, "looks at storage", body.task.id] as const;
    this.#world.scheduler.after(STORAGE_LOOK_MS * 1000, label, () => {
      body.changed.set();
      if (body.running) this.#watch(body);
    });
  }

  #flap(body: Body): void {
    if (body.fate.flapsMs === 0 || this.isCalm || !body.running) return;
    const label = [this.#name, "readiness changes", body.task.id] as const;
    this.#world.scheduler.after(body.fate.flapsMs * 1000, label, () => {
      body.notReady = body.notReady === "" && !this.isCalm ? "its probe fails" : "";
      body.changed.set();
      this.#flap(body);
    });
  }

  /** Only programs with a health check have phases. */
  enter(body: Body, phase: Body["phase"]): void {
    if (!body.running || body.fate.healthyMs === 0) return;
    body.phase = phase;
    this.#world.onChange();
    body.changed.set();
  }

  end(body: Body, exit: TaskExit): void {
    if (!body.running) return;
    body.running = false;
    body.exit = exit;
    this.#world.onChange();
    body.changed.set();
  }

  /** Simulates a power failure: all programs end. */
  reboot(): void {
    for (const body of this.bodies.values()) this.end(body, { code: 137, error: "" });
    this.#world.onChange();
  }

  /** Removes everything of the task. */
  forget(taskId: string): void {
    const body = this.bodies.get(taskId);
    if (body) this.#world.onForget?.(body.task);
    this.bodies.delete(taskId);
  }

  factsOf(body: Body): Partial<TaskFacts> | undefined {
    return this.#world.factsOf?.(body);
  }
}

/** The runtime during one run of an agent. */
export class SimRuntime implements Runtime {
  readonly #programs: Programs;
  readonly #clock: Clock;

  constructor(programs: Programs, clock: Clock) {
    this.#programs = programs;
    this.#clock = clock;
  }

  describe(): Promise<RuntimeDescription> {
    return Promise.resolve({
      runtimes: ["docker"],
      engineVersion: "1",
      labels: {},
      plugins: [],
      architecture: "x86_64",
      os: "linux",
      resources: this.#programs.resources,
    });
  }

  adopt(known: ReadonlySet<string>): Promise<void> {
    for (const [id, body] of this.#programs.bodies) {
      if (known.has(id)) continue;
      this.#programs.end(body, { code: 137, error: "" });
      this.#programs.forget(id);
    }
    return Promise.resolve();
  }

  controller(task: Task, files: TaskFiles): TaskController {
    return new SimController(task, files, this.#programs, this.#clock);
  }

  close(): Promise<void> {
    return Promise.resolve();
  }
}

class SimController implements TaskController {
  readonly #task: Task;
  readonly #files: TaskFiles;
  readonly #programs: Programs;
  readonly #clock: Clock;

  constructor(task: Task, files: TaskFiles, programs: Programs, clock: Clock) {
    this.#task = task;
    this.#files = files;
    this.#programs = programs;
    this.#clock = clock;
  }

  get #body(): Body {
    return this.#programs.body(this.#task);
  }

  async prepare(signal: AbortSignal): Promise<void> {
    this.#programs.admit(this.#task);
    const { prepareMs, unpullable } = this.#body.fate;
    await sleep(this.#clock, prepareMs, signal);
    if (unpullable && !this.#programs.isCalm) {
      this.#programs.forget(this.#task.id);
      throw new SwarmError("invalid", "no such image");
    }
    for (const { secrets, configs } of containersOf(this.#task.spec)) {
      for (const { secretId } of secrets) this.#files.secret(secretId);
      for (const { configId } of configs) this.#files.config(configId);
    }
    this.#body.prepared = true;
  }

  async start(signal: AbortSignal): Promise<void> {
    const body = this.#body;
    if (body.starts === 0) await this.#launch(signal);
    const release = onAbort(signal, () => body.changed.set());
    try {
      while (body.phase === "starts") {
        if (!body.running) throw new SwarmError("failed-precondition", "it was never healthy");
        await body.changed.wait();
        signal.throwIfAborted();
      }
    } finally {
      release();
    }
  }

  async #launch(signal: AbortSignal): Promise<void> {
    const { startMs, hangs, unhealthy } = this.#body.fate;
    await sleep(this.#clock, startMs, signal);
    for (let waits = hangs; waits && !this.#programs.isCalm;)
      await sleep(this.#clock, HANG_LOOK_MS, signal);
    if (unhealthy && !this.#programs.isCalm)
      throw new SwarmError("failed-precondition", "unhealthy container");
    this.#programs.start(this.#task);
  }

  async wait(signal: AbortSignal, _beforeStop?: BeforeStop, onFacts?: OnFacts): Promise<TaskExit> {
    const body = this.#body;
    const release = onAbort(signal, () => body.changed.set());
    try {
      for (let reported: string | undefined; ;) {
        if (body.exit) return body.exit;
        // The machine was restarted since, so the program has ended.
        if (!body.running) return { code: 137, error: "" };
        const storage = JSON.stringify(this.#programs.factsOf(body));
        const facts = (body.fate.flapsMs > 0 || storage !== reported) && (await this.facts());
        reported = storage;
        if (facts) await onFacts?.(facts);
        await body.changed.wait();
        signal.throwIfAborted();
      }
    } finally {
      release();
    }
  }

  async shutdown(signal: AbortSignal): Promise<void> {
    const body = this.#programs.bodies.get(this.#task.id);
    // The Docker runtime deletes a container that has never run.
    if (body?.starts === 0) this.#programs.forget(this.#task.id);
    if (!body?.running) return;
    this.#programs.enter(body, "stops");
    await sleep(this.#clock, body.fate.stopMs, signal);
    this.#programs.end(body, { code: 143, error: "" });
  }

  async remove(signal: AbortSignal): Promise<void> {
    await this.shutdown(signal);
    this.#programs.forget(this.#task.id);
  }

  facts(): Promise<TaskFacts | null> {
    const body = this.#programs.bodies.get(this.#task.id);
    if (!body || body.starts === 0) return Promise.resolve(null);
    const exitCode = body.exit?.code ?? 0;
    const pid = body.running ? 1 : 0;
    return Promise.resolve({
      containerId: "c",
      pid,
      exitCode,
      ports: [],
      notReady: body.notReady,
      ...this.#programs.factsOf(body),
    });
  }

  async *logs(): AsyncIterable<never> {}

  taskAccess(): never {
    throw new SwarmError("unimplemented", "there is no way into simulated tasks");
  }
}

/** Whether the task belongs to a job, whose programs are expected to end. */
function isWork({ jobIteration }: Task): boolean {
  return jobIteration !== null;
}

/** Interval at which a machine looks whether the volumes of an image have got files. */
const STORAGE_LOOK_MS = 500;

/** Interval at which a hanging start checks whether the faults are over. */
const HANG_LOOK_MS = 1_000;

/** The resources of a machine. */
export function resourcesOf(cpus: number, gibibytes: number): Resources {
  return make("Resources", { nanoCpus: cpus * 1e9, memoryBytes: gibibytes * 2 ** 30 });
}
