import { availableParallelism, networkInterfaces } from "node:os";
import { join, resolve } from "node:path";
import { cancelled } from "../../../lib/abort.ts";
import { deadline } from "../../../lib/deadline.ts";
import { taskIdOf } from "../../../contract/api/extra-containers.ts";
import { NODE_ID_LABEL, TASK_ID_LABEL } from "../../../contract/api/labels.ts";
import type { BaseModules } from "../../../lib/base-modules.ts";
import { isSwarmError, unavailable, onCode } from "../../../lib/errors.ts";
import { Limit } from "../../../lib/limit.ts";
import { Scope } from "../../../lib/scope.ts";
import type { Tracer } from "../../../lib/tracer.ts";
import type { Task } from "../../../proto/generated.ts";
import type { NodeInterfaces } from "../../network/port-addresses.ts";
import { hostResources } from "../describe-host.ts";
import { Freezes, systemReflinks } from "../freezes.ts";
import { NetworkDialer } from "../network-dialer.ts";
import type { NodeData } from "../node-data.ts";
import type {
  Runtime,
  RuntimeDescription,
  TaskController,
  TaskFiles,
  TaskNetworking,
} from "../runtime.ts";
import { TaskFileDir } from "../task-files.ts";
import { taskScope, type NodeScope } from "../../../model/task-scope.ts";
import { AddressHolders } from "./address-holders.ts";
import { Adoption } from "./adoption.ts";
import type { ApiSocket } from "./api-socket.ts";
import { AttachmentController } from "./attachment-controller.ts";
import { describeEngine } from "./describe-engine.ts";
import type { DockerModules } from "./docker-modules.ts";
import { withinCpus } from "./host-config.ts";
import { hasAnonymousFiles } from "./anonymous-mounts.ts";
import { DatabaseServers } from "./database-servers.ts";
import { DockerController } from "./docker-controller.ts";
import { openEngineClient, engineCall } from "./engine-client.ts";
import { limitRequests } from "./engine-deadlines.ts";
import { MEMBERSHIP, EngineEvents, taskEvents, type EngineModules } from "./engine-events.ts";
import { EngineHealth } from "./engine-health.ts";
import { probeEngine } from "./engine-probe.ts";
import type { CollectionRules } from "./images/collection.ts";
import { EngineImages } from "./images/engine-images.ts";
import { engineDiskUse, runImageCollector } from "./images/image-collector.ts";
import { ImageRecords } from "./images/image-records.ts";
import { EngineImageStore } from "./images/image-store.ts";
import { Images, type ImagesOptions } from "./images/images.ts";
import { LastOutput } from "./last-output.ts";
import { LogLimit } from "./log-limit.ts";
import { OverlayNetworks } from "./overlay-networks.ts";
import { startWatchdog } from "./pause-watchdog.ts";
import { Pauses } from "./pauses.ts";
import { watchRunning } from "./running-containers.ts";
import { Stops } from "./stops.ts";
import { FileVolumeStore } from "./file-volume-store.ts";
import { WritableFiles } from "./writable-files.ts";
import { EngineVolumeStore } from "./volume-store.ts";

/**
 * Concurrent container creations per CPU. A creation mostly waits for the disk, and overlaps with the starts of other
 * containers.
 */
const CREATIONS_PER_CPU = 1;
/**
 * Concurrent container starts per CPU. Starts wait for the kernel's global network lock and for the engine's own lock,
 * so more concurrency gains nothing.
 */
const STARTS_PER_CPU = 3;
/** Concurrent container deletions per CPU; a deletion mostly waits. */
const REMOVALS_PER_CPU = 8;
/** Maximum wait for an engine's first answer; less than the time that a session may take to open. */
const ANSWER_TIMEOUT_MS = 3_000;
/** Maximum wait for an engine's description before the last one is used instead. */
const DESCRIBE_TIMEOUT_MS = 3_000;

export interface ImageOptions extends ImagesOptions {
  /** When pulled images are removed again; null = never. */
  readonly collect: CollectionRules | null;
}

export interface DockerRuntimeOptions {
  /** `unix:///path` or `tcp://host:port`. */
  readonly dockerHost: string;
  /** Directory for the secrets and configs of tasks; private to this node. */
  readonly taskFileDir: string;
  readonly imageRecords: string;
  /** Private directory for the notes of what is paused or cloned for backups. */
  readonly freezeDir: string;
  readonly images: ImageOptions;
  /** Private directory for the last lines of failed tasks. */
  readonly lastOutputDir: string;
  /** For the copies of secrets that containers write to. */
  readonly writableFileDir: string;
  /** Whether logs get a size limit if nothing else sets one. @default false */
  readonly limitTaskLogs?: boolean | undefined;
  readonly node: NodeScope;
  /** The socket that tasks get in place of the engine's; null = the engine's own. */
  readonly apiSocket: ApiSocket | null;
  /** Whether an engine that does not answer is expected to come back. */
  readonly isAwaited: boolean;
}

export interface DockerRuntimeModules extends Pick<BaseModules, "clock" | "log"> {
  /** @default those of this process's network namespace */
  readonly interfaces?: () => NodeInterfaces;
  /** @default no traces */
  readonly tracer?: Tracer | undefined;
}

type SharedModules = DockerModules & DockerRuntimeModules & { readonly adoption: Adoption };

class DockerRuntime implements Runtime {
  readonly data: NodeData;
  readonly health: EngineHealth;
  readonly #node: NodeScope;
  readonly #modules: SharedModules;
  readonly #scope: Scope;
  #described: RuntimeDescription | null = null;
  readonly #holders: AddressHolders;

  constructor(
    { node, data }: { readonly node: NodeScope; readonly data: NodeData },
    modules: SharedModules,
    scope: Scope,
  ) {
    this.data = data;
    this.health = modules.health;
    this.#node = node;
    this.#modules = modules;
    this.#scope = scope;
    this.#holders = new AddressHolders(modules, scope);
    scope.run((signal) => modules.events.run(signal));
    scope.run(() => modules.health.run());
  }

  async describe(signal: AbortSignal): Promise<RuntimeDescription> {
    const { docker, clock, health } = this.#modules;
    const late = unavailable("the Docker Engine does not answer");
    using limit = deadline(clock, DESCRIBE_TIMEOUT_MS, signal, late);
    // Reporting a failure must not wait for an earlier request to be answered.
    const release = health.onChange(() => limit.abort(late));
    try {
      if (!health.trouble) this.#described = await describeEngine(docker, limit.signal);
    } catch (error) {
      // If the engine is restarting, use its last description rather than lose the node.
      if (!isSwarmError(error, "unavailable")) throw error;
    } finally {
      release();
    }
    if (this.#described && !health.trouble) return this.#described;
    // The last description still identifies the engine, but it offers nothing now.
    const { architecture, os } = this.#node;
    const unknown = { engineVersion: "", labels: {}, plugins: [], resources: hostResources() };
    if (!health.trouble) throw late;
    return { architecture, os, ...unknown, ...this.#described, runtimes: [] };
  }

  async adopt(known: ReadonlySet<string>, signal: AbortSignal, mayDefer = false): Promise<void> {
    if (!mayDefer) return this.#adopt(known, signal);
    const { adoption, clock } = this.#modules;
    this.#scope.run((inner) => adoption.run(() => this.#adopt(known, inner), inner));
    using limit = deadline(clock, ANSWER_TIMEOUT_MS, signal);
    await adoption.untilDone(limit.signal).catch(() => signal.throwIfAborted());
  }

  async #adopt(known: ReadonlySet<string>, signal: AbortSignal): Promise<void> {
    const { docker, removals: limit, fileDir, overlays, log } = this.#modules;
    const filters = { label: [`${NODE_ID_LABEL}=${this.#node.nodeId}`] };
    const all = await engineCall(() => docker.listContainers({ all: true, filters }), signal);
    const removals = all
      .filter(({ Labels: labels }) => !known.has(labels[TASK_ID_LABEL] ?? ""))
      .map(({ Id: id }) =>
        limit.run(async () => {
          log.info({ containerId: id }, "removed a container without a known task");
          await this.#remove(id, signal);
        }, signal),
      );
    await Promise.all(removals);
    const held = all.map(
      ({ Labels: labels, NetworkSettings: { Networks: networks } }) =>
        [labels[TASK_ID_LABEL] ?? "", Object.keys(networks ?? {})] as const,
    );
    await overlays.adopt(new Map(held.filter(([id]) => known.has(id))), signal);
    for (const key of fileDir.tasks()) if (!known.has(taskIdOf(key))) fileDir.remove(key);
    await this.#modules.lastOutput?.keepOnly(known);
  }

  controller(task: Task, files: TaskFiles, network?: TaskNetworking): TaskController {
    if (task.spec?.runtime === "attachment") {
      const modules = { ...this.#modules, holders: this.#holders };
      return new AttachmentController(task, network, modules);
    }
    const scope = taskScope(task, this.#node);
    const own = withinCpus(task, this.#described?.resources.nanoCpus ?? 0);
    return new DockerController(own, scope, { files, network }, this.#modules);
  }

  onEngine(listener: () => void): () => void {
    return this.#modules.events.onConnected(listener);
  }

  onRunning(listener: (taskId: string) => void): () => void {
    return watchRunning(this.#node.nodeId, this.#modules, listener, this.#scope.signal);
  }

  async close(): Promise<void> {
    this.#modules.dialer.close();
    await this.#modules.pauses?.close();
    await this.#scope.close(cancelled("the docker runtime is closed"));
  }

  async #remove(id: string, signal: AbortSignal): Promise<void> {
    const container = this.#modules.docker.getContainer(id);
    const remove = async (): Promise<void> => {
      const v = !(await hasAnonymousFiles(await container.inspect()));
      await container.remove({ force: true, v });
    };
    await engineCall(remove, signal).catch(onCode(undefined, "not-found", "exists"));
  }
}

/** The events of {@link MEMBERSHIP}. Their stream is opened for the first listener: not every node has overlays. */
function followMembership(modules: EngineModules, scope: Scope): DockerModules["membership"] {
  const events = new EngineEvents(MEMBERSHIP, modules);
  let isOpen = false;
  return {
    subscribe: (subject, listener) => {
      if (!isOpen) scope.run((signal) => events.run(signal));
      isOpen = true;
      return events.subscribe(subject, listener);
    },
  };
}

/** Opens the docker runtime. Throws `unavailable` if no engine answers at `dockerHost`, unless `isAwaited`. */
export async function openDockerRuntime(
  {
    dockerHost,
    taskFileDir,
    imageRecords,
    freezeDir,
    images,
    lastOutputDir,
    writableFileDir,
    limitTaskLogs,
    node,
    apiSocket,
    isAwaited,
  }: DockerRuntimeOptions,
  modules: DockerRuntimeModules,
  signal: AbortSignal,
): Promise<Runtime> {
  const docker = await openEngineClient(dockerHost);
  limitRequests(docker, modules.clock);
  if (!isAwaited) {
    const late = unavailable("the Docker Engine does not answer");
    using limit = deadline(modules.clock, ANSWER_TIMEOUT_MS, signal, late);
    await engineCall(() => docker.ping(), limit.signal);
  }
  const scope = new Scope(new AbortController().signal);
  const events = new EngineEvents(taskEvents(node.nodeId), { docker, ...modules });
  const records = new ImageRecords(imageRecords, modules.log);
  const imageParts = { ...modules, docker, records, engine: new EngineImages({ docker, records }) };
  const probe = (inner: AbortSignal): Promise<string> => probeEngine(docker, node.nodeId, inner);
  const watchdog = startWatchdog.bind(null, dockerHost);
  const pauseParts = { ...modules, docker, events, watchdog };
  const pauses = new Pauses(join(freezeDir, "pauses"), pauseParts, scope);
  const freezeParts = { ...modules, reflinks: systemReflinks, pause: pauses.pause.bind(pauses) };
  const freezes = new Freezes(join(freezeDir, "clones"), freezeParts, scope);
  const fileVolumeDir = resolve(writableFileDir, "../file-volumes");
  const volumes = new FileVolumeStore(
    fileVolumeDir,
    new EngineVolumeStore(docker, freezes),
    docker,
  );
  const shared = {
    interfaces: networkInterfaces,
    ...modules,
    docker,
    events,
    membership: followMembership({ docker, ...modules }, scope),
    apiSocket,
    pauses,
    health: new EngineHealth({ docker, events, probe, ...modules }, scope.signal),
    adoption: new Adoption(modules),
    images: new Images(images, imageParts),
    fileDir: new TaskFileDir(taskFileDir),
    writableFiles: new WritableFiles(resolve(writableFileDir), volumes),
    lastOutput: new LastOutput(lastOutputDir, { docker, ...modules }),
    logLimit: limitTaskLogs
      ? new LogLimit(node.nodeId, { docker, events, ...modules }, scope.signal)
      : undefined,
    overlays: new OverlayNetworks({ docker, ...modules }, scope.signal),
    startingVolumes: new Set<string>(),
    databaseServers: new DatabaseServers(docker),
    creations: new Limit(CREATIONS_PER_CPU * availableParallelism()),
    starts: new Limit(STARTS_PER_CPU * availableParallelism()),
    stops: new Stops(availableParallelism(), { events, ...modules }),
    removals: new Limit(REMOVALS_PER_CPU * availableParallelism()),
    dialer: new NetworkDialer(modules.clock),
  };
  const { collect } = images;
  if (collect) {
    const diskUse = (inner: AbortSignal): Promise<number | null> => engineDiskUse(docker, inner);
    const unneeded = shared.images.unneeded.bind(shared.images);
    const parts = { docker, records, diskUse, unneeded, ...modules };
    scope.run((inner) => runImageCollector(collect, parts, inner));
  }
  const data = {
    images: new EngineImageStore(shared.images, imageParts, dockerHost),
    volumes: [volumes],
  };
  return new DockerRuntime({ node, data }, shared, scope);
}
