import { isSwarmError } from "../../../lib/errors.ts";
import { ownCapabilities } from "../../../model/capability.ts";
import type { SeededRandom } from "../../../lib/random.ts";
import { Scope } from "../../../lib/scope.ts";
import { make } from "../../../proto/codec.ts";
import { Departure, TaskState } from "../../../proto/generated.ts";
import type {
  NodeCondition,
  NodeDescription,
  NodeNetworking,
  Resources,
  SessionMessage,
  Task,
  TaskStatus,
} from "../../../proto/generated.ts";
import { runAgent } from "../../../worker/agent/agent.ts";
import { Assignments } from "../../../worker/agent/assignments.ts";
import { Announcement } from "../../../worker/agent/departure.ts";
import { ManagerList } from "../../../worker/agent/managers.ts";
import { Reporter } from "../../../worker/agent/reporter.ts";
import { BindReports } from "../../../worker/data/bind-reports.ts";
import type { HostPaths } from "../../../worker/data/host-paths.ts";
import { NodeNetwork } from "../../../worker/network/node-network.ts";
import { NodeVolumes } from "../../../worker/volumes/node-volumes.ts";
import { TaskSet } from "../../../worker/agent/task-set.ts";
import type { StoredTask, TaskChange, TaskStore } from "../../../worker/agent/task-store.ts";
import { FakeDataPlane, MemoryMaps } from "../../fakes/data-plane.ts";
import { Lane, SimClock, type Process } from "../raft/lane.ts";
import type { Scheduler } from "../scheduler.ts";
import { Programs, SimRuntime, type MachineWorld } from "./machine.ts";
import { snapshotOf } from "./snapshot.ts";
import { CLUSTER_ID, type ClusterWorld } from "./world.ts";

/** Duration of a synced write of the task store, µs. */
const STORE_MAX_US = 3_000;

/** State shared by all workers of a run. */
export type WorkerWorld = ClusterWorld & MachineWorld;

/** A machine that runs tasks: its programs, the contents of its disk, and its agent while one is running. */
export class SimWorker {
  readonly name: string;
  readonly networking: NodeNetworking;
  /** Replaces fields of what its agent reports. */
  readonly description: Partial<NodeDescription>;
  /** Undefined if it does not report on bind sources. */
  readonly hostPaths: HostPaths | undefined;
  readonly programs: Programs;
  readonly clock: SimClock;
  readonly disk = new TaskDisk();
  readonly maps = new MemoryMaps();
  readonly #world: WorkerWorld;
  readonly #random: SeededRandom;
  #life: AgentLife | undefined;
  #lives = 0;
  #managers: readonly string[];
  /** Whether it has learned that it was removed from the cluster. It does not come back under this name. */
  removed = false;
  /** Whether the machine is lost for good. */
  lost = false;

  constructor(
    {
      name,
      resources,
      networking,
      managers,
      description = {},
      hostPaths,
    }: {
      readonly name: string;
      readonly resources: Resources;
      readonly networking: NodeNetworking;
      readonly managers: readonly string[];
      readonly description?: Partial<NodeDescription>;
      readonly hostPaths?: HostPaths;
    },
    random: SeededRandom,
    world: WorkerWorld,
  ) {
    this.name = name;
    this.networking = networking;
    this.description = description;
    this.hostPaths = hostPaths;
    this.#random = random;
    this.#world = world;
    this.#managers = managers;
    this.programs = new Programs(name, resources, random.split("programs"), world);
    this.clock = new SimClock(world.scheduler, random.int(1_000_000), world.epochMs);
  }

  get running(): boolean {
    return this.#life !== undefined;
  }

  /** The thread of its agent, while one is running. */
  get lane(): Lane | undefined {
    return this.#life?.lane;
  }

  start(): void {
    if (this.#life || this.removed || this.lost) return;
    const random = this.#random.split(`life ${++this.#lives}`);
    const life = new AgentLife(this, this.#managers, random, this.#world);
    this.#life = life;
    life.lane.guard(
      life.run((addrs) => {
        this.#managers = addrs;
      }),
    );
  }

  /** Kills the agent. Its tasks continue, unless the whole machine is restarted. */
  crash(reboot: boolean): void {
    const life = this.#life;
    this.#life = undefined;
    if (life) {
      life.alive = false;
      this.#world.wire.ended(life.lane);
    }
    if (reboot) this.programs.reboot();
  }

  /** Ends the agent as SIGTERM does, and with a shutdown the machine too. Calls `then` afterwards. */
  stop(departure: Departure, then: () => void): void {
    const life = this.#life;
    if (!life || life.announcement.departure !== Departure.NONE) return;
    life.lane.guard(
      life.depart(departure).then(() => {
        if (this.#life !== life) return;
        this.crash(departure === Departure.SHUTDOWN);
        then();
      }),
    );
  }

  /** Sets the conditions that its agent reports. */
  report(conditions: readonly NodeCondition[]): void {
    Object.assign(this.description, { conditions });
    this.#life?.onNews?.();
  }

  /** Pauses the agent until `until`, µs. */
  pause(until: number): void {
    const { lane } = this.#life ?? {};
    if (!lane) return;
    lane.stop(until);
    this.#world.wire.paused(lane, until);
  }

  resume(): void {
    this.#life?.lane.resume();
  }
}

/** One run of an agent: the real one, with a simulated runtime, disk and network. */
class AgentLife implements Process {
  readonly name: string;
  readonly scheduler: Scheduler;
  readonly lane: Lane;
  readonly announcement: Announcement;
  alive = true;
  /** Makes its session describe the node again. */
  onNews: (() => void) | undefined;
  #tasks: TaskSet | undefined;
  readonly #worker: SimWorker;
  readonly #managers: readonly string[];
  readonly #random: SeededRandom;
  readonly #world: WorkerWorld;

  constructor(
    worker: SimWorker,
    managers: readonly string[],
    random: SeededRandom,
    world: WorkerWorld,
  ) {
    this.name = worker.name;
    this.scheduler = world.scheduler;
    this.lane = new Lane(this, "");
    this.announcement = new Announcement(worker.clock.on(this.lane));
    this.#worker = worker;
    this.#managers = managers;
    this.#random = random;
    this.#world = world;
  }

  /** Does the same as `Worker.depart`. */
  async depart(departure: Departure): Promise<void> {
    const { signal } = new AbortController();
    const isConfirmed = await this.announcement.announce(departure, signal);
    if (isConfirmed && departure === Departure.SHUTDOWN)
      await this.announcement.untilVacated(() => this.#tasks?.isVacated ?? true, signal);
  }

  fail(error: unknown): void {
    if (!this.alive) return;
    if (isSwarmError(error, "unauthenticated")) {
      this.#worker.removed = true;
      this.#worker.crash(true);
    } else this.#world.onViolation(error);
  }

  /** Does the same as `Worker.run` with a disk. */
  async run(onManagers: (addrs: readonly string[]) => void): Promise<void> {
    const { wire, log, manager } = this.#world;
    const { lane, announcement } = this;
    const { signal } = new AbortController();
    const clock = this.#worker.clock.on(lane);
    const scope = new Scope(signal);
    const assignments = new Assignments();
    const reporter = new Reporter(clock);
    const runtime = new SimRuntime(this.#worker.programs, clock);
    const store = this.#worker.disk.open(lane, this.#random.split("disk"));
    const random = this.#random.split("agent");
    const drivers = new Map();
    const csi = { clock, random, log, drivers, secret: () => undefined };
    const volumes = new NodeVolumes("", csi, scope.signal);
    const plane = new FakeDataPlane();
    const savedMaps = this.#worker.maps;
    const own = { clock, random, log, plane, savedMaps };
    const network = new NodeNetwork(this.name, own, scope.signal);
    network.open();
    const parts = { clock, random, log, runtime, store, reporter, assignments, volumes, network };
    const tasks = new TaskSet(parts, scope.signal);
    this.#tasks = tasks;
    await tasks.open();
    scope.run(() => tasks.run());
    const { hostPaths } = this.#worker;
    const binds = hostPaths && new BindReports(hostPaths, clock);
    const modules = {
      ...parts,
      tasks,
      managers: new ManagerList(this.#managers),
      describe: async (inner: AbortSignal) =>
        binds
          ? { ...(await this.#describe()), binds: await binds.report(inner) }
          : this.#describe(),
      onTlsUpdate: () => () => {},
      onNews: (listener: () => void) => {
        this.onNews = listener;
        const releases = [announcement.onNews(listener), binds?.onNews(listener)];
        return () => releases.forEach((release) => release?.());
      },
      hasNews: (sent: NodeDescription) =>
        sent.departure !== announcement.departure || binds?.isAnswered(sent.binds) === false,
      onManagers,
      onSession: (message: SessionMessage) => {
        announcement.observe(message);
        binds?.ask(message.bindSources);
      },
      onSessionEnd: () => announcement.sessionEnded(),
      isDeparting: () => announcement.departure !== Departure.NONE,
      connect: (addr: string) => wire.connect(this, () => manager(addr)),
    };
    const caller = {
      nodeId: this.name,
      role: "worker",
      clusterId: CLUSTER_ID,
      addr: "10.0.0.9",
    } as const;
    scope.run((inner) => runAgent({ caller }, modules, inner));
    await scope.join();
  }

  #describe(): Promise<NodeDescription> {
    return Promise.resolve(
      make("NodeDescription", {
        hostname: this.name,
        platform: { architecture: "x86_64", os: "linux" },
        resources: this.#worker.programs.resources,
        engine: make("EngineDescription", { engineVersion: "1" }),
        runtimes: ["docker"],
        ...ownCapabilities(),
        networking: this.#worker.networking,
        departure: this.announcement.departure,
        ...this.#worker.description,
      }),
    );
  }
}

/** The part of an agent's task store that survives the end of its process. */
class TaskDisk {
  readonly #tasks = new Map<string, Task>();
  readonly #statuses = new Map<string, TaskStatus>();
  readonly #unassigned = new Set<string>();

  /** The store during one run of the agent: a write that is pending when the process ends is lost. */
  open(lane: Lane, random: SeededRandom): TaskStore {
    let written: Promise<void> = Promise.resolve();
    return {
      load: () => Promise.resolve(this.#load()),
      save: (changes) => {
        written = written
          .then(() => lane.sleep(random.int(STORE_MAX_US), "task store"))
          .then(() => changes.forEach((change) => this.#apply(change)));
        return written;
      },
      close: () => Promise.resolve(),
    };
  }

  /** Returns the function that puts it back to its present state. */
  snapshot(): () => void {
    const unassigned = [...this.#unassigned];
    const putBack = snapshotOf(this.#tasks, this.#statuses);
    return () => {
      putBack();
      this.#unassigned.clear();
      for (const id of unassigned) this.#unassigned.add(id);
    };
  }

  clear(): void {
    for (const entries of [this.#tasks, this.#statuses, this.#unassigned]) entries.clear();
  }

  /** Whether it has a task that is still to start. */
  get hasUnstarted(): boolean {
    return this.#load().assigned.some(({ status }) => status.state < TaskState.RUNNING);
  }

  /** The version at which the node was last sent the task. */
  versionOf(taskId: string): number {
    return this.#tasks.get(taskId)?.meta?.version?.index ?? 0;
  }

  #load(): Awaited<ReturnType<TaskStore["load"]>> {
    const assigned: StoredTask[] = [];
    for (const [id, task] of this.#tasks) {
      const status = this.#statuses.get(id) ?? task.status ?? make("TaskStatus");
      if (!this.#unassigned.has(id)) assigned.push({ task, status });
    }
    return { assigned, unassigned: [...this.#unassigned] };
  }

  #apply(change: TaskChange): void {
    if (change.kind === "task") this.#tasks.set(change.task.id, change.task);
    else if (change.kind === "status") this.#statuses.set(change.taskId, change.status);
    else if (change.kind === "unassigned") this.#unassigned.add(change.taskId);
    else {
      this.#tasks.delete(change.taskId);
      this.#statuses.delete(change.taskId);
      this.#unassigned.delete(change.taskId);
    }
  }
}
