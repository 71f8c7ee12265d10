import { existsSync } from "node:fs";
import type Docker from "dockerode";
import type { ContainerInspectInfo } from "dockerode";
import { abortable } from "../../../lib/abort.ts";
import { sleep, type Cancel } from "../../../lib/clock.ts";
import { TASK_ID_LABEL } from "../../../lib/docker-api/labels.ts";
import { isSwarmError, SwarmError } from "../../../lib/errors.ts";
import type { Limit } from "../../../lib/limit.ts";
import type { Tracer } from "../../../lib/tracer.ts";
import { hasNetworks } from "../../../model/overlay.ts";
import { hasRestrictedPort } from "../../../model/restricted-ports.ts";
import { imageSpan } from "../../../model/service-trace.ts";
import { make } from "../../../proto/codec.ts";
import { Interruption, type Mount, type Task } from "../../../proto/generated.ts";
import { ADDRESSES_PERIOD_MS, type NodeInterfaces } from "../../network/port-addresses.ts";
import { expandEnv } from "../env.ts";
import { interrupted, NEVER_RAN } from "../interruption.ts";
import { placeClusterMounts } from "../mounts.ts";
import type {
  BeforeStop,
  LogLine,
  LogRead,
  OnFacts,
  TaskController,
  TaskExit,
  TaskFacts,
  TaskFiles,
  TaskNetworking,
} from "../runtime.ts";
import type { TaskAccess } from "../task-access.ts";
import { renderTaskFiles, type TaskFileDir, type TaskFile } from "../task-files.ts";
import type { TemplateScope } from "../../../model/template.ts";
import type { Adoption } from "./adoption.ts";
import {
  archiveOf,
  placeApiSocket,
  type ApiSocket,
  type Link,
  type SocketMounts,
} from "./api-socket.ts";
import { containerName, containerSpec, graceSeconds, toContainer } from "./container-config.ts";
import {
  containerNetworks,
  enginesInterfaces,
  lacksAddresses,
  UNJOINED,
  type ContainerNetworks,
} from "./container-networks.ts";
import { ContainerEnd, stoppedByEngine } from "./container-end.ts";
import { containerListensOn } from "./container-ports.ts";
import { exitOf, unhealthyReason, ContainerView } from "./container-view.ts";
import { disconnectedReason, type Endpoints } from "./disconnection.ts";
import { Attachment } from "./docker-attach.ts";
import { DockerTaskAccess, type DockerTaskAccessModules } from "./docker-task-access.ts";
import { isEngineAnswer } from "./engine-client.ts";
import type { EngineEvents } from "./engine-events.ts";
import type { EngineHealth } from "./engine-health.ts";
import { readEngineLog } from "./engine-log.ts";
import { fileSecurity, relabel } from "./file-security.ts";
import { boundPorts, outdatedBinding } from "./host-config.ts";
import type { Images } from "./images/images.ts";
import type { LastOutput } from "./last-output.ts";
import type { LogLimit } from "./log-limit.ts";
import { keepingExec, refuseSubpaths, bindSources, toMounts } from "./mounts.ts";
import type { OverlayNetworks } from "./overlay-networks.ts";
import { fatalSignals, watchOutsideStop } from "./outside-stops.ts";
import type { Logger } from "../../../lib/log.ts";
import type { Stops } from "./stops.ts";
import { TaskVolumes } from "./task-volumes.ts";

/** Whether the error is of an engine that has done everything up to starting the program. */
function isProgramFault(error: Error): boolean {
  return /unable to start container process: .*exec: /.test(error.message);
}

/** A shorter pause, as for `docker commit`, only delays the task's clients. */
const PAUSE_WAIT_MS = 5_000;

/** The modules that all containers of a node share. */
export interface DockerModules extends DockerTaskAccessModules {
  readonly docker: Docker;
  readonly log: Logger;
  readonly events: EngineEvents;
  /** Events of containers that join or leave networks. */
  readonly membership: Pick<EngineEvents, "subscribe">;
  readonly health: EngineHealth;
  readonly adoption: Pick<Adoption, "untilDone">;
  readonly images: Images;
  readonly fileDir: TaskFileDir;
  /** @default nothing is kept of failed tasks */
  readonly lastOutput?: LastOutput;
  /** @default logs are as the task and the engine configure them */
  readonly logLimit?: LogLimit | undefined;
  readonly overlays: OverlayNetworks;
  /** The node's addresses, for ports that are published on certain ones. */
  readonly interfaces: () => NodeInterfaces;
  /** The socket that tasks get in place of the engine's; null = the engine's own. */
  readonly apiSocket: ApiSocket | null;
  /** Limits concurrent container creations. */
  readonly creations: Limit;
  readonly starts: Limit;
  readonly stops: Stops;
  /** Limits concurrent container deletions. */
  readonly removals: Limit;
  /** @default no traces */
  readonly tracer?: Tracer | undefined;
}

/** What the node provides for a task besides its spec. */
export interface ControllerContext {
  readonly files: TaskFiles;
  readonly network: TaskNetworking | undefined;
}

/** Runs one task as a container of the local engine. */
export class DockerController implements TaskController {
  readonly #task: Task;
  readonly #view: ContainerView;
  readonly #end: ContainerEnd;
  readonly #scope: TemplateScope;
  readonly #files: TaskFiles;
  readonly #volumes: TaskVolumes;
  /** Undefined if the task is on none of the cluster's networks. */
  readonly #network: TaskNetworking | undefined;
  readonly #modules: DockerModules;
  /** Undefined unless the container waits for a client. */
  readonly #attachment: Attachment | undefined;
  /** The name or id by which the engine knows the task's image. */
  #image: string;
  /** This controller has created the container and not started it yet. */
  #created = false;
  /** This controller has asked the engine to stop the container. */
  #stopping = false;
  /** The container is known to have ended or to be gone; it is never started again. */
  #ended = false;
  /** The engine has deleted the container, even if the caller gave up waiting for that. */
  #deleted = false;
  /** The last reported pause state. */
  #isPaused: boolean;
  /** The task is fully cleaned up. */
  #removed = false;
  #createdId: string | undefined;

  constructor(
    task: Task,
    scope: TemplateScope,
    { files, network }: ControllerContext,
    modules: DockerModules,
  ) {
    const { image, awaitsAttach } = containerSpec(task);
    this.#task = task;
    this.#image = image;
    if (awaitsAttach)
      this.#attachment = new Attachment(modules.docker.getContainer(containerName(task)));
    const membership = task.networks.length > 0 ? modules.membership : undefined;
    this.#view = new ContainerView(task.id, containerName(task), { ...modules, membership });
    this.#end = new ContainerEnd(task.status?.container ?? null, modules);
    this.#isPaused = task.status?.container?.paused ?? false;
    this.#scope = scope;
    this.#files = files;
    this.#volumes = new TaskVolumes(task, scope, modules.docker);
    this.#network = network;
    this.#modules = modules;
  }

  get createdId(): string | undefined {
    return this.#createdId;
  }

  prepare(signal: AbortSignal): Promise<void> {
    return this.#guarded((inner) => this.#prepare(inner), signal);
  }

  start(signal: AbortSignal, onFacts?: OnFacts): Promise<void> {
    return this.#guarded((inner) => this.#start(inner, onFacts), signal);
  }

  wait(signal: AbortSignal, beforeStop?: BeforeStop, onFacts?: OnFacts): Promise<TaskExit> {
    return this.#guarded((inner) => this.#wait(inner, beforeStop, onFacts), signal);
  }

  shutdown(signal: AbortSignal, graceNs?: number): Promise<void> {
    return this.#guarded((inner) => this.#stop(inner, graceNs), signal);
  }

  /** Runs a step. It fails with an interruption if the engine is unavailable and no part of the task is running. */
  #guarded<T>(step: (signal: AbortSignal) => Promise<T>, signal: AbortSignal): Promise<T> {
    const { health, adoption } = this.#modules;
    const work = async (inner: AbortSignal): Promise<T> => {
      await adoption.untilDone(inner);
      return step(inner);
    };
    return health.guard(() => this.#end.loss(), work, signal);
  }

  /** Turns a failure of `change` into an interruption if the engine cannot run any container. */
  async #unlessFailing<T>(change: Promise<T>, signal: AbortSignal): Promise<T> {
    try {
      return await change;
    } catch (error) {
      if (!isSwarmError(error, "internal", "invalid") || isProgramFault(error)) throw error;
      if (!(await abortable(this.#modules.health.isFailing(), signal))) throw error;
      const text = `the Docker Engine of the node cannot run containers: ${error.message}`;
      throw interrupted(Interruption.NODE, text);
    }
  }

  async #prepare(signal: AbortSignal): Promise<void> {
    const { creations } = this.#modules;
    const { image, registryAuth } = containerSpec(this.#task);
    // Check before anything is pulled, so that a task that cannot run fails at once.
    toContainer(this.#task, this.#scope, []);
    try {
      await this.#ensureImage(image, registryAuth, signal);
    } catch (error) {
      // An earlier run may have created the container, and its image may be gone since.
      if (await this.#view.find(signal)) return;
      throw error;
    }
    const networks = await this.#join(signal);
    await creations.run(() => this.#create(networks, signal), signal);
  }

  async #ensureImage(image: string, registryAuth: string, signal: AbortSignal): Promise<void> {
    const { images, tracer, clock } = this.#modules;
    const startMs = clock.now();
    const end = (isFailed: boolean): void => {
      if (tracer && this.#task.traceparent !== "")
        tracer.add(imageSpan(this.#task, { startMs, endMs: clock.now() }, isFailed));
    };
    try {
      this.#image = await images.ensure(image, registryAuth, signal, this.#task.id);
      end(false);
    } catch (error) {
      end(true);
      throw error;
    }
  }

  async #start(signal: AbortSignal, onFacts?: OnFacts): Promise<void> {
    const { starts } = this.#modules;
    this.#view.watch();
    // A container that this controller has just created need not be inspected. Any other may have run before.
    const created = this.#created || (await this.#view.inspect(signal)).State.Status === "created";
    if (created) await this.#applyVolumeOptions(signal);
    this.#created = false;
    if (created) {
      this.#checkBinds();
      this.#end.notEnded();
      const run = (): Promise<void> => starts.run(() => this.#run(signal), signal);
      await (this.#attachment?.thenStart(run, this.#modules.clock, signal) ?? run());
    }
    const found = await this.#existing(signal);
    if (found.State.Running) this.#end.notEnded(found);
    const [check = "NONE"] = found.Config.Healthcheck?.Test ?? [];
    if (check !== "NONE") {
      await onFacts?.(await this.#factsOf(found, signal));
      await this.#healthy(signal).catch(async (error: unknown) => {
        await this.#keepOutput(signal);
        throw error;
      });
    }
    await this.#network?.untilListening?.((ports) => containerListensOn(found, ports), signal);
  }

  async #wait(signal: AbortSignal, beforeStop?: BeforeStop, onFacts?: OnFacts): Promise<TaskExit> {
    let earlier: Endpoints | undefined;
    let unwatch: Cancel | undefined;
    const ending = async (): Promise<TaskExit | null> => {
      const found = await this.#existing(signal);
      earlier ??= found.NetworkSettings.Networks ?? {};
      const exit = await this.#exitOf(found, signal);
      const unhealthy = unhealthyReason(found);
      this.#ended = exit !== null;
      if (exit) return unhealthy ? { ...exit, error: unhealthy } : exit;
      if (found.State.Paused !== this.#isPaused) await this.#reportPause(onFacts, signal);
      unwatch ??= this.#watchStop(found, this.#network && beforeStop, signal);
      const error =
        disconnectedReason(this.#task, found, earlier) ||
        unhealthy ||
        outdatedBinding(this.#task, found, this.#modules.interfaces);
      if (!error) return null;
      await beforeStop?.(error);
      await this.#stop(signal);
      return { code: exitOf(await this.#view.inspect(signal))?.code ?? 137, error };
    };
    const periodMs = hasRestrictedPort(this.#task.endpoint) ? ADDRESSES_PERIOD_MS : undefined;
    try {
      const exit = await this.#view.until(signal, ending, periodMs);
      if (exit.code !== 0 || exit.error !== "") await this.#keepOutput(signal);
      return exit;
    } finally {
      unwatch?.();
    }
  }

  /** Reports a lasting pause of the container, and the end of that pause. */
  async #reportPause(onFacts: OnFacts | undefined, signal: AbortSignal): Promise<void> {
    if (!this.#isPaused) await sleep(this.#modules.clock, PAUSE_WAIT_MS, signal);
    const found = await this.#existing(signal);
    if (!found.State.Running) return;
    await onFacts?.(await this.#factsOf(found, signal));
    this.#isPaused = found.State.Paused;
  }

  /** The exit of the task's program; null while it runs. Throws an interruption if the engine has stopped it. */
  async #exitOf(found: ContainerInspectInfo, signal: AbortSignal): Promise<TaskExit | null> {
    const exit = exitOf(found);
    if (!exit) this.#end.notEnded(found);
    else if (!this.#stopping && (await this.#end.isByEngine(found, signal)))
      throw stoppedByEngine();
    return exit;
  }

  async remove(signal: AbortSignal, graceNs?: number): Promise<void> {
    if (this.#removed) return;
    await this.#modules.adoption.untilDone(signal);
    // Most tasks were shut down before, which saves another stop request. The deletion kills what still runs.
    if (!this.#ended && graceNs !== 0) await this.#stop(signal, graceNs);
    await this.#delete(signal);
    this.#view.unwatch();
    this.#modules.fileDir.remove(this.#task.id);
    await this.#modules.lastOutput?.remove(this.#task.id);
    const { id, networks, spec } = this.#task;
    if (networks.length > 0 || hasNetworks(spec)) await this.#modules.overlays.release(id, signal);
    this.#removed = true;
  }

  async facts(signal: AbortSignal): Promise<TaskFacts | null> {
    const found = await this.#view.look(signal);
    if (!found || (found.State.Status === "created" && found.State.ExitCode === 0)) return null;
    return this.#factsOf(found, signal);
  }

  async #factsOf(found: ContainerInspectInfo, signal: AbortSignal): Promise<TaskFacts> {
    return {
      ...(found.State.Paused && { isPaused: true }),
      containerId: found.Id,
      pid: found.State.Pid,
      exitCode: found.State.ExitCode,
      ports: boundPorts(this.#task, found),
      networkNamespace: "",
      outdatedVolumes: await this.#volumes.outdated(signal),
    };
  }

  async *logs(read: LogRead, signal: AbortSignal): AsyncIterable<LogLine> {
    const mayStart = read.follow && read.endedAtMs === undefined;
    const found = mayStart ? await this.#started(signal) : await this.#view.find(signal);
    if (!found) return yield* this.#modules.lastOutput?.read(this.#task.id, read) ?? [];
    const container = { id: found.Id, tty: found.Config.Tty };
    yield* readEngineLog(this.#modules.docker, container, read, signal);
  }

  taskAccess(): TaskAccess {
    return new DockerTaskAccess(containerName(this.#task), this.#modules, this.#attachment);
  }

  async #keepOutput(signal: AbortSignal): Promise<void> {
    const container = { id: containerName(this.#task), tty: containerSpec(this.#task).tty };
    await this.#modules.lastOutput?.keep(this.#task.id, container, signal);
  }

  /** Takes the task out of the load balancers as soon as its container is stopped externally. */
  #watchStop(
    found: ContainerInspectInfo,
    beforeStop: BeforeStop | undefined,
    signal: AbortSignal,
  ): Cancel {
    const container = {
      taskId: this.#task.id,
      pid: found.State.Pid,
      fatal: fatalSignals(found),
      graceMs: graceSeconds(containerSpec(this.#task)) * 1_000,
      isRunning: () =>
        this.#view.inspect(signal).then(
          ({ State }) => State.Running,
          () => false,
        ),
    };
    return watchOutsideStop(container, this.#modules, (reason) => {
      if (this.#stopping) return;
      this.#end.isSignalled = reason !== "";
      beforeStop?.(reason).catch((error: unknown) => {
        // Nothing waits for the other nodes here, so it does not matter if that wait is cut short.
        if (signal.aborted || isSwarmError(error, "cancelled")) return;
        const fields = { err: error, task: this.#task.id };
        this.#modules.log.warn(fields, "a stopping task could not leave the load balancers");
      });
    });
  }

  /** Waits until the node and its engine have set up the task's networks. */
  async #join(signal: AbortSignal): Promise<ContainerNetworks> {
    const { overlays } = this.#modules;
    const { id, nativeNetworks: native } = this.#task;
    const joined = (await this.#network?.join(signal)) ?? UNJOINED.joined;
    const interfaces = enginesInterfaces(joined);
    let api = native.length > 0 ? await overlays.holdNative(id, native, signal) : undefined;
    if (interfaces.length > 0) api = await overlays.hold(id, interfaces, signal);
    return api ? containerNetworks(this.#task, joined, api.minor) : { ...UNJOINED, joined };
  }

  async #create(networks: ContainerNetworks, signal: AbortSignal): Promise<void> {
    const { docker } = this.#modules;
    await refuseSubpaths(containerSpec(this.#task).mounts, docker, signal);
    await this.#volumes.prepare(signal);
    const rendered = this.#taskFiles();
    const { root, hasSelinux } = await fileSecurity(docker, rendered, signal);
    const files = this.#modules.fileDir.write(this.#task.id, rendered, root, root);
    const { mounts, links } = this.#mounts();
    const options = toContainer(
      this.#with(await keepingExec(mounts, docker, signal)),
      this.#scope,
      files,
      networks,
      this.#modules.interfaces,
    );
    const limited = (await this.#modules.logLimit?.apply(options, signal)) ?? options;
    const create = async (): Promise<void> => {
      this.#deleted = false;
      const { id } = await this.#unlessFailing(
        this.#view.change(() => docker.createContainer(limited), signal),
        signal,
      );
      this.#createdId = id;
      this.#created = true;
    };
    try {
      await create();
    } catch (error) {
      if (!isSwarmError(error, "exists")) throw error;
      const earlier = await this.#own(error, signal);
      this.#createdId = earlier.Id;
      if (lacksAddresses(earlier, networks)) {
        await this.#delete(signal);
        await create();
      }
    }
    if (hasSelinux)
      await relabel(files, await this.#view.inspect(signal), this.#modules.log, signal);
    await this.#link(links, signal);
    await this.#connect(networks, signal);
  }

  /**
   * Recreates the volumes whose options have changed, and the container with them. That is not possible before the
   * start, because the task's predecessor runs until then.
   */
  async #applyVolumeOptions(signal: AbortSignal): Promise<void> {
    const names = await this.#volumes.recreatable(signal);
    if (names.length === 0) return;
    const networks = await this.#join(signal);
    await this.#delete(signal);
    await this.#volumes.remove(names, signal);
    await this.#modules.creations.run(() => this.#create(networks, signal), signal);
  }

  /** The task's secrets and configs. */
  #taskFiles(): readonly TaskFile[] {
    const { secrets, configs, env } = containerSpec(this.#task);
    const scope = this.#scope;
    return renderTaskFiles({ secrets, configs, scope, env: expandEnv(env, scope) }, this.#files);
  }

  /** The container that an earlier attempt has created. Throws if the existing one is not this task's. */
  async #own(conflict: SwarmError, signal: AbortSignal): Promise<ContainerInspectInfo> {
    const found = await this.#view.find(signal);
    if (!found) throw conflict;
    if (found.Config.Labels?.[TASK_ID_LABEL] === this.#task.id) return found;
    const name = containerName(this.#task);
    const text =
      `container ${name} on this node does not belong to the swarm, but has the name of a task: ` +
      `rename or remove it ("docker rm ${found.Id.slice(0, 12)}")`;
    throw new SwarmError("failed-precondition", text, { cause: conflict });
  }

  /** Creates the links in the container; those of an earlier attempt are replaced. */
  async #link(links: readonly Link[], signal: AbortSignal): Promise<void> {
    if (links.length === 0) return;
    const archive = await archiveOf(links);
    await this.#view.change((container) => container.putArchive(archive, { path: "/" }), signal);
  }

  /** Connects the container to the remaining networks, unless an earlier attempt did. */
  async #connect({ connected }: ContainerNetworks, signal: AbortSignal): Promise<void> {
    const endpoints = Object.entries(connected);
    if (endpoints.length === 0) return;
    const { Id: Container, NetworkSettings: settings } = await this.#view.inspect(signal);
    for (const [name, EndpointConfig] of endpoints) {
      if (name in settings.Networks) continue;
      const network = this.#modules.docker.getNetwork(name);
      await this.#view.change(() => network.connect({ Container, EndpointConfig }), signal);
    }
  }

  /** Starts the container. Engine errors are reported with swarm mode's messages. */
  async #run(signal: AbortSignal): Promise<void> {
    let isRefused = false;
    const start = (container: Docker.Container): Promise<unknown> =>
      container.start().catch((error: unknown) => {
        isRefused = isEngineAnswer(error);
        throw error;
      });
    try {
      await this.#unlessFailing(this.#view.change(start, signal), signal);
    } catch (error) {
      if (!isSwarmError(error)) throw error;
      const message = `starting container failed: ${error.message}`;
      const details = { ...error.details, ...(isRefused ? NEVER_RAN : {}) };
      throw new SwarmError(error.code, message, { cause: error, details });
    }
  }

  /** The task's mounts, with cluster volumes and the engine's socket replaced by their paths on this node. */
  #mounts(): SocketMounts {
    const container = containerSpec(this.#task);
    const mounts = placeClusterMounts(container.mounts, this.#task, this.#files);
    return placeApiSocket({ ...container, mounts }, this.#scope, this.#modules.apiSocket);
  }

  #with(mounts: readonly Mount[]): Task {
    const spec = make("TaskSpec", {
      ...this.#task.spec,
      runtime: "container",
      container: { ...containerSpec(this.#task), image: this.#image, mounts },
    });
    return { ...this.#task, spec };
  }

  /** Returns when the container is healthy or has exited with 0; throws if it is unhealthy or has failed. */
  async #healthy(signal: AbortSignal): Promise<void> {
    await this.#view.until(signal, async () => {
      const found = await this.#existing(signal);
      const exit = await this.#exitOf(found, signal);
      if (exit && exit.code !== 0)
        throw new SwarmError("failed-precondition", `task: non-zero exit (${exit.code})`);
      if (exit || found.State.Health?.Status === "healthy") return true;
      const unhealthy = unhealthyReason(found);
      if (!unhealthy) return null;
      await this.#stop(signal);
      throw new SwarmError("failed-precondition", unhealthy);
    });
  }

  /** Waits until the container was started; it may not even exist yet. */
  #started(signal: AbortSignal): Promise<ContainerInspectInfo> {
    return this.#view.until(signal, async () => {
      const found = await this.#view.find(signal);
      return found?.State.Status === "created" ? null : found;
    });
  }

  /** Sources of binds must exist when the container starts, not only when it is created. */
  #checkBinds(): void {
    const container = containerSpec(this.#task);
    const { mounts } = placeApiSocket(container, this.#scope, this.#modules.apiSocket);
    for (const path of bindSources(toMounts(mounts, [], this.#scope))) {
      if (!existsSync(path))
        throw new SwarmError("invalid", `bind source path does not exist: ${path}`, {
          details: NEVER_RAN,
        });
    }
  }

  /** The container. Throws `not-found` if it was removed. */
  async #existing(signal: AbortSignal): Promise<ContainerInspectInfo> {
    return (await this.#view.look(signal)) ?? this.#view.inspect(signal);
  }

  async #stop(signal: AbortSignal, graceNs?: number): Promise<void> {
    this.#stopping = true;
    const spec = containerSpec(this.#task);
    const t = graceNs === undefined ? graceSeconds(spec) : Math.ceil(graceNs / 1e9);
    const stop = (): Promise<void> => this.#view.change((c) => c.stop({ t }), signal);
    try {
      await this.#modules.stops.run(this.#task.id, stop, signal);
    } catch (error) {
      if (!isSwarmError(error, "not-found", "failed-precondition")) throw error;
      if (error.code === "failed-precondition") await this.#deleteUnstarted(signal);
    }
    this.#ended = true;
  }

  /** Deletes a container that was never started: a start requested by an earlier swarmd may still be pending. */
  async #deleteUnstarted(signal: AbortSignal): Promise<void> {
    const found = await this.#view.find(signal);
    if (found?.State.Status === "created") await this.#delete(signal);
  }

  async #delete(signal: AbortSignal): Promise<void> {
    const drop = async (c: Docker.Container): Promise<void> => {
      // Checked after the previous change has finished, which may have been a deletion whose caller aborted.
      if (this.#deleted) return;
      await c.remove({ force: true, v: true });
      this.#deleted = true;
    };
    try {
      await this.#modules.removals.run(() => this.#view.change(drop, signal), signal);
    } catch (error) {
      // The container is gone, or another removal is in progress: neither needs waiting for.
      if (!isSwarmError(error, "not-found", "exists")) throw error;
    }
  }
}
