import { isUnknownNodeError } from "../ca/removed-node.ts";
import { mkdirSync } from "node:fs";
import { join } from "node:path";
import { abortable, linked, onAbort } from "../lib/abort.ts";
import type { BaseModules } from "../lib/base-modules.ts";
import { PRIVATE_MOUNTS_EFFECT, PRIVATE_MOUNTS_REMEDY } from "../contract/engine-mounts.ts";
import { messageOf, unavailable } from "../lib/errors.ts";
import { Scope } from "../lib/scope.ts";
import type { Tracer } from "../lib/tracer.ts";
import { VERSION_LABEL } from "../contract/api/extensions.ts";
import { isAboutRuntime } from "../model/conditions.ts";
import { seemsToHaveBuildKit } from "../lib/buildkit.ts";
import { ownCapabilities } from "../model/capability.ts";
import type { Caller } from "../proto/call.ts";
import { make } from "../proto/codec.ts";
import { Departure } from "../proto/generated.ts";
import type {
  GenericResource,
  LostAddress,
  NetworkReport,
  NodeDescription,
  PortConfig,
  NodeTlsInfo,
  OverlayNetwork,
  Secret,
  SessionMessage,
  VolumeAssignment,
} from "../proto/generated.ts";
import { runAgent, type AgentModules } from "./agent/agent.ts";
import { Assignments } from "./agent/assignments.ts";
import { BindReports } from "./data/bind-reports.ts";
import type { HostPaths } from "./data/host-paths.ts";
import { CloneMark } from "./agent/clone-mark.ts";
import { Announcement } from "./agent/departure.ts";
import { loadManagers, ManagerList, saveManagers } from "./agent/managers.ts";
import { Reporter } from "./agent/reporter.ts";
import { TaskSet } from "./agent/task-set.ts";
import { openTaskStore, type TaskStore } from "./agent/task-store.ts";
import { WatchedTaskStore } from "./agent/watched-task-store.ts";
import type { Observation } from "./conditions/damper.ts";
import { NodeConditions } from "./conditions/node-conditions.ts";
import { watchMachine, type Machine } from "./conditions/watch-machine.ts";
import type { TransferPort } from "./data/direct/transfer-port.ts";
import type { DataPlane } from "./network/data-plane.ts";
import { MapsFile } from "./network/maps-file.ts";
import { NodeNetwork, type NodeNetworkCounts } from "./network/node-network.ts";
import { planeAt } from "./network/open-data-plane.ts";
import { watchListening } from "./network/watch-listening.ts";
import { readCdi } from "./runtime/cdi.ts";
import type { BackupStore } from "./runtime/node-data.ts";
import type { Runtime } from "./runtime/runtime.ts";
import { measureTasks, type MeasuredTasks } from "./task-access/measure-tasks.ts";
import { CsiInfo } from "./volumes/csi-info.ts";
import type { NodeDrivers } from "./volumes/node-driver.ts";
import { NodeVolumes } from "./volumes/node-volumes.ts";

export interface WorkerOptions {
  /** The worker's private directory; created if missing. */
  readonly dir: string;
  /** Identity of this node, from its certificate. */
  readonly caller: Caller;
  readonly hostname: string;
  /** IP address at which other nodes reach the tasks. @default the source address of its connection to the managers */
  readonly address?: string;
  /** Engine labels given to swarmd; they override the engine's own. */
  readonly labels: Readonly<Record<string, string>>;
  /** Generic resources declared by the operator, in addition to the engine's own. */
  readonly genericResources: readonly GenericResource[];
  /** Devices that tasks may request, in addition to those in CDI specifications. */
  readonly devices: readonly string[];
  readonly cdiDirs: readonly string[];
  /** TCP ports on which swarmd listens, besides that of a manager. @default none */
  readonly ownPorts?: readonly number[];
  /** Engine version to report if there is no engine. */
  readonly version: string;
  /** Control addresses of managers for the first session; those known from earlier sessions are added. */
  readonly managers: readonly string[];
}

export interface WorkerModules
  extends BaseModules, Pick<AgentModules, "connect" | "onSession" | "onSessionEnd"> {
  /** @default no traces */
  readonly tracer?: Tracer | undefined;
  /** Runs the tasks. The caller closes it after the worker has ended. */
  readonly runtime: Runtime;
  /** @default its disks and memory are not watched */
  readonly machine?: Machine;
  /** @default it does not report on bind sources */
  readonly hostPaths?: HostPaths;
  /** @default direct transfers are refused */
  readonly transfers?: TransferPort | undefined;
  /** @default the node keeps no backups */
  readonly backups?: BackupStore | undefined;
  /** The roots that the node trusts now, for its description. */
  readonly tlsInfo: () => NodeTlsInfo | null;
  /** Its addresses that the machine no longer has, for its description. @default none */
  readonly lostAddresses?: () => readonly LostAddress[];
  /**
   * The fields of the swarm's state that the node's version could store as a manager, for its description.
   * @default nothing
   */
  readonly storable?: () => string;
  /** Registers a listener for changes of the trusted roots; returns the unsubscriber. @default never called */
  readonly onTlsUpdate?: (listener: () => void) => () => void;
  /** CSI drivers of the node, for cluster volumes. @default none */
  readonly csi?: NodeDrivers;
  /**
   * Carries the traffic of the cluster's networks. The caller closes it after the worker has ended. @default none:
   * the node's tasks join none of them
   */
  readonly dataPlane?: DataPlane;
}

const NO_DRIVERS: NodeDrivers = new Map();

const NETWORKS_FILE = "networks";

/** The worker part of a node: keeps the node registered and runs the tasks assigned to it. */
export class Worker {
  readonly conditions: NodeConditions;
  readonly #options: WorkerOptions;
  readonly #modules: WorkerModules;
  readonly #store: WatchedTaskStore;
  /** A data plane that replaces the caller's; this worker closes it. */
  readonly #ownPlane: DataPlane | undefined;
  readonly #csiInfo: CsiInfo;
  readonly #announcement: Announcement;
  readonly #cloneMark: CloneMark;
  readonly #binds: BindReports | undefined;
  #described: NodeDescription | undefined;
  #tasks: TaskSet | undefined;
  #running: NodeNetwork | undefined;
  #managers: ManagerList | undefined;
  /** Volumes that the last run left published. */
  #volumesLeft: readonly VolumeAssignment[] = [];
  /** Errors in CDI specifications that were logged last. */
  #cdiTold = "";
  /** Monotonic time at which the session was lost; undefined while there is one, and before the first attempt. */
  #disconnectedAtMs: number | undefined;
  #refusal = "";

  constructor(
    options: WorkerOptions,
    modules: WorkerModules,
    store: TaskStore,
    ownPlane?: DataPlane,
  ) {
    this.#options = options;
    this.#modules = modules;
    this.#store = new WatchedTaskStore(store, modules.clock, (detail) => {
      const found = [{ reason: "disk-failing", subject: options.dir, detail } as const];
      this.conditions.observe("task-store", detail === "" ? [] : found);
    });
    this.#ownPlane = ownPlane;
    this.conditions = new NodeConditions(modules);
    this.#cloneMark = new CloneMark(options.dir, { ...modules, conditions: this.conditions });
    this.#announcement = new Announcement(modules.clock);
    this.#binds = modules.hostPaths && new BindReports(modules.hostPaths, modules.clock);
    this.#csiInfo = new CsiInfo({ ...modules, drivers: modules.csi ?? NO_DRIVERS });
  }

  /** Whether the leader has rejected this machine because another machine has the same node identity. */
  get isClone(): boolean {
    return this.#cloneMark.isSet;
  }

  /** What a leader that does not know this node has answered; empty once the node is registered. */
  get refusal(): string {
    return this.#refusal;
  }

  get disconnectedMs(): number {
    const nowMs = this.#modules.clock.monotonic();
    return nowMs - (this.#disconnectedAtMs ?? nowMs);
  }

  /** Counters of the node's networks; undefined if there are none. */
  get networkCounts(): NodeNetworkCounts | undefined {
    return this.#running?.counts;
  }

  get overlays(): readonly OverlayNetwork[] {
    return this.#running?.networks ?? [];
  }

  /** See {@link NodeNetwork.examine}. */
  examineNetworks(isRepair: boolean, signal: AbortSignal): Promise<NetworkReport> {
    if (this.#running) return this.#running.examine(isRepair, signal);
    return Promise.reject(unavailable("the node is starting: try again"));
  }

  /**
   * Adopts the tasks of an earlier run and serves the managers until `signal` aborts. Tasks keep running after that.
   * Throws only errors that the node cannot recover from.
   */
  async run(signal: AbortSignal): Promise<void> {
    const scope = new Scope(signal);
    const assignments = new Assignments();
    const reporter = new Reporter(this.#modules.clock);
    const { dir, caller } = this.#options;
    const { log } = this.#modules;
    const volumes = this.#volumes(assignments, scope.signal);
    const network = this.#network(scope.signal);
    network.open();
    this.#running = network;
    const common = { ...this.#modules, assignments, reporter, volumes, network };
    const parts = { ...common, store: this.#store };
    const onHostModePorts = async (ports: readonly PortConfig[]): Promise<void> =>
      this.#modules.dataPlane?.setHostModePorts?.(ports);
    const tasks = new TaskSet({ ...parts, onHostModePorts }, scope.signal);
    this.#tasks = tasks;
    await tasks.open(true);
    scope.run(() => tasks.run());
    scope.run((inner) => this.#watch(inner));
    scope.run((inner) => this.#store.watch(inner));
    const managers = this.#managerList();
    const announcement = this.#announcement;
    const describe = async (inner: AbortSignal): Promise<NodeDescription> => {
      // The announcement that swarmd is about to exit reuses the last description, so that it does not wait for the
      // engine, which may hang.
      if (announcement.departure === Departure.NONE || !this.#described)
        this.#described = await this.#describeSoon(network, inner);
      return { ...this.#described, departure: announcement.departure };
    };
    const sessions = {
      onSession: (message: SessionMessage): void => {
        this.#disconnectedAtMs = undefined;
        this.#refusal = "";
        announcement.observe(message);
        this.#binds?.ask(message.bindSources);
        this.#modules.onSession(message);
      },
      onSessionEnd: (error: unknown): void => {
        if (isUnknownNodeError(error)) this.#refusal = messageOf(error);
        this.#disconnectedAtMs ??= this.#modules.clock.monotonic();
        announcement.sessionEnded();
        this.#modules.onSessionEnd?.(error);
      },
      onClock: (found: readonly Observation[]): void => this.conditions.observe("clock", found),
      cloneMark: this.#cloneMark,
      onClones: (addrs: readonly string[]): void => this.#observeClones(addrs),
      // The departure and the requested bind sources may both change during the registration, before anything listens
      // for changes.
      hasNews: (sent: NodeDescription): boolean =>
        announcement.departure !== Departure.NONE || this.#binds?.isAnswered(sent.binds) === false,
    };
    const onManagers = (addrs: readonly string[]): void => {
      try {
        saveManagers(dir, addrs);
      } catch (error) {
        // The file is needed only at the next start.
        log.error({ err: error }, "the list of managers could not be written");
      }
    };
    const { onTlsUpdate = () => () => {} } = this.#modules;
    const onNews = (listener: () => void): (() => void) => {
      const { dataPlane: plane } = this.#modules;
      const releases = [
        onTlsUpdate(listener),
        plane?.portTroubles.onNews(listener),
        this.conditions.onNews(listener),
        announcement.onNews(listener),
        network.onNews(listener),
        this.#binds?.onNews(listener),
      ];
      return () => releases.forEach((release) => release?.());
    };
    const modules = {
      ...parts,
      ...sessions,
      tasks,
      managers,
      describe,
      onTlsUpdate,
      onNews,
      onManagers,
    };
    scope.run((inner) => runAgent({ caller }, modules, inner));
    const { runtime, dataPlane, clock } = this.#modules;
    if (dataPlane)
      scope.run((inner) => watchListening(tasks, dataPlane.portTroubles, clock, inner));
    void this.#observeMounts(scope.signal);
    const leaveEngine = runtime.onEngine?.(() => {
      dataPlane?.review();
      void this.#observeMounts(scope.signal);
    });
    try {
      await scope.join();
    } finally {
      leaveEngine?.();
      this.conditions.stop();
      await network.close();
      await volumes.close();
      this.#volumesLeft = volumes.all;
    }
    signal.throwIfAborted();
  }

  /**
   * Tells the leader that this worker is about to exit. Before a shutdown it also waits until its tasks have moved or
   * stopped. Both waits are limited.
   */
  async depart(departure: Departure, signal: AbortSignal): Promise<void> {
    const { log } = this.#modules;
    if (!(await this.#announcement.announce(departure, signal)))
      return log.info({}, "no leader has confirmed that this node stops");
    if (departure !== Departure.SHUTDOWN) return;
    log.info({}, "this node goes away: waiting until its tasks have moved or stopped");
    const isEmpty = (): boolean => this.#tasks?.isVacated ?? true;
    if (await this.#announcement.untilVacated(isEmpty, signal)) return;
    const isStopping = (): boolean => this.#tasks?.isStopping ?? false;
    if (!(await this.#announcement.untilStopped(isStopping, isEmpty, signal)))
      log.warn({}, "some tasks have not stopped in time, and end with the machine");
  }

  /**
   * Tells the leader that this node leaves the swarm. The leader then replaces its tasks at once, so those with writable
   * storage have to be stopped first, as in a shutdown. If one still runs, the leader is left to notice the silence.
   */
  async announceLeave(force: boolean, signal: AbortSignal): Promise<void> {
    if (!force && this.#tasks?.hasWriters) await this.depart(Departure.SHUTDOWN, signal);
    if (!this.#tasks?.hasWriters) await this.depart(Departure.LEAVE, signal);
  }

  /** Adds the managers at `addrs` (`host:port` each), and connects to the first one now. */
  findManagers(addrs: readonly string[]): void {
    const managers = this.#managerList();
    managers.add(addrs);
    saveManagers(this.#options.dir, managers.addrs);
  }

  /** Control addresses of the managers in the latest list. */
  get managers(): readonly string[] {
    return this.#managers?.addrs ?? this.#options.managers;
  }

  /** The resource usage of this node's running tasks; see {@link measureTasks}. */
  measureTasks(signal: AbortSignal): Promise<MeasuredTasks> {
    return measureTasks(this.#tasks?.runners() ?? [], signal);
  }

  /**
   * Removes every task of this node and all their resources, for a node that leaves. `graceNs` replaces the grace
   * periods of those without data.
   */
  async clear(signal: AbortSignal, graceNs?: number): Promise<void> {
    const assignments = new Assignments();
    const volumes = this.#volumes(assignments, signal);
    const reporter = new Reporter(this.#modules.clock);
    const parts = { ...this.#modules, assignments, volumes, store: this.#store, reporter, graceNs };
    const tasks = new TaskSet(parts, signal);
    await tasks.open();
    // The set has no `network`: the node has left, so the other nodes need not know that its tasks end.
    await tasks.clear();
    await this.#network(signal).clear();
    await volumes.takeDown(this.#volumesLeft, signal);
    await volumes.close();
  }

  /** Closes the store and the node's published ports. Call it after `run` and `clear` have ended. */
  async close(): Promise<void> {
    await this.#ownPlane?.close();
    await this.#store.close();
  }

  /** Passes the state of the runtime and of the machine to the conditions, until `signal` aborts. */
  async #watch(signal: AbortSignal): Promise<void> {
    const { runtime, machine, clock } = this.#modules;
    const { conditions } = this;
    const { health, probeFaults } = runtime;
    const observe = (): void => {
      const detail = probeFaults?.detail;
      conditions.observe("runtime", health?.trouble ? [health.trouble] : []);
      conditions.observe("probes", detail ? [{ reason: "probes-not-running", detail }] : []);
    };
    observe();
    for (const source of [health, probeFaults])
      if (source) onAbort(signal, source.onChange(observe));
    const paths = (): readonly (readonly string[])[] => [
      [this.#options.dir],
      health?.storage ?? [],
    ];
    if (machine) await watchMachine({ machine, conditions, clock, paths }, signal);
  }

  async #observeMounts(signal: AbortSignal): Promise<void> {
    const isPrivate = await this.#modules.dataPlane?.hasPrivateEngine?.();
    if (isPrivate === undefined || signal.aborted) return;
    const detail = `${PRIVATE_MOUNTS_EFFECT}: ${PRIVATE_MOUNTS_REMEDY}`;
    const found = [{ reason: "engine-mounts-private", detail } as const];
    this.conditions.observe("mounts", isPrivate ? found : []);
  }

  #observeClones(addrs: readonly string[]): void {
    const detail =
      "the copy is refused and gets no tasks; it can join as a new node after it has left";
    const found = addrs.map((subject) => ({ reason: "node-cloned", subject, detail }) as const);
    this.conditions.observe("clones", found);
  }

  #network(signal: AbortSignal): NodeNetwork {
    const { dataPlane: plane, ...modules } = this.#modules;
    const savedMaps = new MapsFile(join(this.#options.dir, NETWORKS_FILE), modules.log);
    const onFaults = (found: readonly Observation[]): void =>
      this.conditions.observe("network", found);
    return new NodeNetwork(
      this.#options.caller.nodeId,
      { ...modules, plane, savedMaps, onFaults },
      signal,
    );
  }

  #volumes(assignments: Assignments, signal: AbortSignal): NodeVolumes {
    const { csi: drivers = NO_DRIVERS, ...modules } = this.#modules;
    const secret = (id: string): Secret | undefined => assignments.secret(id);
    const dir = join(this.#options.dir, "volumes");
    return new NodeVolumes(dir, { ...modules, drivers, secret }, signal);
  }

  #managerList(): ManagerList {
    const { dir, managers } = this.#options;
    this.#managers ??= new ManagerList([...managers, ...loadManagers(dir, this.#modules.log)]);
    return this.#managers;
  }

  /**
   * A full description waits seconds for the engine. If the engine has just failed, the last description is used
   * instead: the managers must know of the failure when they replace the tasks that ended with it.
   */
  async #describeSoon(network: NodeNetwork, signal: AbortSignal): Promise<NodeDescription> {
    const last = this.#described;
    if (!last || last.conditions.some(isAboutRuntime)) return this.#describe(network, signal);
    using link = linked(signal);
    const check = (): void => {
      if (this.conditions.list.some(isAboutRuntime)) link.abort();
    };
    const release = this.conditions.onNews(check);
    try {
      check();
      link.signal.throwIfAborted();
      return await abortable(this.#describe(network, link.signal), link.signal);
    } catch (error) {
      if (signal.aborted || !link.signal.aborted) throw error;
      const runtimes = last.runtimes.filter((name) => name !== "docker");
      return { ...last, runtimes, conditions: this.conditions.list };
    } finally {
      release();
    }
  }

  async #describe(network: NodeNetwork, signal: AbortSignal): Promise<NodeDescription> {
    const { hostname, labels, version, genericResources, devices, cdiDirs } = this.#options;
    const { address = "" } = this.#options;
    const found = await this.#modules.runtime.describe(signal);
    const networking = await network.describe(signal, address);
    const hostPorts = (await this.#modules.dataPlane?.hostPorts?.()) ?? [];
    const portTroubles = this.#modules.dataPlane?.portTroubles.list() ?? [];
    const lostAddresses = this.#modules.lostAddresses?.() ?? [];
    const csiInfo = await this.#csiInfo.describe(signal);
    const binds = (await this.#binds?.report(signal)) ?? null;
    const conditions = this.conditions.list;
    const builder = seemsToHaveBuildKit(found.engineVersion) ? "buildkit" : "legacy-builder";
    return make("NodeDescription", {
      hostname,
      platform: { architecture: found.architecture, os: found.os },
      resources: {
        ...found.resources,
        generic: [...found.resources.generic, ...genericResources],
      },
      devices: [...new Set([...devices, ...this.#cdiDevices(cdiDirs)])].toSorted(),
      engine: make("EngineDescription", {
        engineVersion: found.engineVersion || version,
        labels: { ...found.labels, [VERSION_LABEL]: version, ...labels },
        plugins: found.plugins,
      }),
      tlsInfo: this.#modules.tlsInfo(),
      csiInfo,
      runtimes: found.runtimes,
      conditions,
      networking: networking && { ...networking, address, portTroubles, lostAddresses },
      ...ownCapabilities(found.engineVersion ? builder : undefined),
      ownPorts: this.#options.ownPorts ?? [],
      hostPorts,
      binds,
      waitsByDefault: true,
      storable: this.#modules.storable?.() ?? "",
    });
  }

  /** Names of the devices that CDI specifications describe. */
  #cdiDevices(dirs: readonly string[]): readonly string[] {
    const { devices, unreadable } = readCdi(dirs);
    const reasons = unreadable.join("; ");
    if (reasons !== this.#cdiTold && reasons !== "")
      this.#modules.log.warn(
        { reasons },
        "CDI specifications cannot be read: their devices are missing",
      );
    this.#cdiTold = reasons;
    return [...devices.keys()];
  }
}

/** Opens the worker's store; {@link Worker.run} does the rest. */
export async function openWorker(options: WorkerOptions, modules: WorkerModules): Promise<Worker> {
  mkdirSync(options.dir, { recursive: true, mode: 0o700 });
  const store = await openTaskStore(join(options.dir, "tasks"), modules.log);
  const { dataPlane: plane } = modules;
  if (!plane) return new Worker(options, modules, store);
  const { nodeId } = options.caller;
  const { signal } = new AbortController();
  const { address = "", managers } = options;
  const place = { address, managers };
  const dataPlane = await planeAt(place, nodeId, { ...modules, plane }, signal);
  const ownPlane = dataPlane === plane ? undefined : dataPlane;
  return new Worker(options, { ...modules, dataPlane }, store, ownPlane);
}
