import { existsSync } from "node:fs";
import type Docker from "dockerode";
import type { ContainerCreateOptions, ContainerInspectInfo } from "dockerode";
import { abortable } from "../../../lib/abort.ts";
import { TASK_ID_LABEL } from "../../../contract/api/labels.ts";
import {
  failedPrecondition,
  invalid,
  isSwarmError,
  SwarmError,
  onCode,
} from "../../../lib/errors.ts";
import { imageSpan } from "../../../model/service-trace.ts";
import { make } from "../../../proto/codec.ts";
import { Interruption, type Mount, type Task } from "../../../proto/generated.ts";
import { expandEnv } from "../env.ts";
import { interrupted, NEVER_RAN } from "../interruption.ts";
import { refuseUnenforced } from "./unenforced.ts";
import { placeClusterMounts } from "../mounts.ts";
import { renderTaskFiles, type TaskFile } from "../task-files.ts";
import type { TemplateScope } from "../../../model/template.ts";
import { archiveOf, placeApiSocket, type Link, type SocketMounts } from "./api-socket.ts";
import { containerName, containerSpec, toContainer, keyOf } from "./container-config.ts";
import {
  containerNetworks,
  enginesInterfaces,
  lacksAddresses,
  UNJOINED,
  type ContainerNetworks,
} from "./container-networks.ts";
import type { ContainerView } from "./container-view.ts";
import type { ControllerContext, DockerModules } from "./docker-modules.ts";
import { isEngineAnswer, isShortage } from "./engine-client.ts";
import { fileSecurity, relabel } from "./file-security.ts";
import { keepingExec, refuseSubpaths, bindSources, toMounts } from "./mounts.ts";
import { withDirectories } from "./read-only-directories.ts";
import { TaskVolumes } from "./task-volumes.ts";
import { checkLogOptions } from "../../../model/secret-env.ts";
import { ImageVolumes, type ContainerRole } from "./image-volumes.ts";

/** Whether the error is of an engine that has done everything up to starting the program. */
function isProgramFault(error: Error): boolean {
  return /unable to start container process: .*exec: /.test(error.message);
}

export interface ContainerContext extends ControllerContext, ContainerRole {
  readonly scope: TemplateScope;
  /** Changes the engine's options before the container is created. @default no change */
  readonly adapt?: (
    options: ContainerCreateOptions,
    signal: AbortSignal,
  ) => Promise<ContainerCreateOptions>;
}

/** Creates, starts and deletes one container, with its image, files, volumes and networks. */
export class ContainerSetup {
  readonly volumes: TaskVolumes;
  readonly imageVolumes: ImageVolumes;
  /** The container was created here, and has not been started yet. */
  isFresh = false;
  createdId: string | undefined;
  readonly #task: Task;
  readonly #view: ContainerView;
  readonly #context: ContainerContext;
  readonly #modules: DockerModules;
  /** The name or id by which the engine knows the image; undefined until it is pulled. */
  #image: string | undefined;
  /** The engine has deleted the container, even if the caller gave up waiting for that. */
  #deleted = false;

  constructor(task: Task, view: ContainerView, context: ContainerContext, modules: DockerModules) {
    this.volumes = new TaskVolumes(task, context.scope, modules.docker);
    this.imageVolumes = new ImageVolumes(task, view, modules, context);
    this.#task = task;
    this.#view = view;
    this.#context = context;
    this.#modules = modules;
  }

  /** Creates the container, unless an earlier attempt did. */
  async prepare(signal: AbortSignal): Promise<void> {
    const { creations } = this.#modules;
    // Check before anything is pulled, so that a task that cannot run fails at once.
    toContainer(this.#task, this.#context.scope, []);
    try {
      await this.pull(signal);
    } catch (error) {
      // An earlier run may have created the container, and its image may be gone since.
      if (await this.#view.find(signal)) return;
      throw error;
    }
    try {
      const networks = await this.#join(signal);
      await creations.run(() => this.#create(networks, signal), signal);
    } catch (error) {
      // The image may be gone by the next attempt.
      this.#image = undefined;
      throw error;
    }
  }

  /** Gets the image, once. */
  async pull(signal: AbortSignal): Promise<void> {
    if (this.#image !== undefined) return;
    const { image, registryAuth } = containerSpec(this.#task);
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

  /**
   * Recreates the volumes whose options have changed, and the container with them. That is not possible before the
   * start, because the task's predecessor runs until then. A container that needs other image volumes or files is recreated too.
   */
  async applyVolumeOptions(signal: AbortSignal): Promise<void> {
    const names = await this.volumes.recreatable(signal);
    const needsOthers = await this.imageVolumes.needOtherMounts(this.isFresh, signal);
    if (names.length === 0 && !needsOthers && !(await this.#hasStaleFiles(signal))) return;
    const networks = await this.#join(signal);
    await this.delete(signal);
    await this.volumes.remove(names, signal);
    await this.#modules.creations.run(() => this.#create(networks, signal), signal);
  }

  /** Sources of binds must exist when the container starts, not only when it is created. */
  checkBinds(): void {
    const container = containerSpec(this.#task);
    const { mounts } = placeApiSocket(container, this.#context.scope, this.#modules.apiSocket);
    for (const path of bindSources(toMounts(mounts, [], this.#context.scope))) {
      if (!existsSync(path))
        throw invalid(`bind source path does not exist: ${path}`, { details: NEVER_RAN });
    }
  }

  /** Starts the container. Engine errors are reported with swarm mode's messages. */
  async run(signal: AbortSignal): Promise<void> {
    const { secretEnv } = containerSpec(this.#task);
    // Only a container shows the engine's default options.
    const found = secretEnv.length > 0 && (await this.#view.inspect(signal));
    if (found) checkLogOptions(secretEnv, found.HostConfig.LogConfig?.Config ?? {});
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

  /** @param keepsVolumes whether its anonymous volumes stay */
  async delete(signal: AbortSignal, keepsVolumes: boolean = false): Promise<void> {
    const drop = async (c: Docker.Container): Promise<void> => {
      // Checked after the previous change has finished, which may have been a deletion whose caller aborted.
      if (this.#deleted) return;
      await c.remove({ force: true, v: !keepsVolumes });
      this.#deleted = true;
    };
    // The container is gone, or another removal is in progress: neither needs waiting for.
    await this.#modules.removals
      .run(() => this.#view.change(drop, signal), signal)
      .catch(onCode(undefined, "not-found", "exists"));
  }

  async #hasStaleFiles(signal: AbortSignal): Promise<boolean> {
    const found =
      containerSpec(this.#task).writableSecrets.length > 0 && (await this.#view.find(signal));
    return found ? this.#modules.writableFiles.isStale(this.#task, found) : false;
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

  /** Waits until the node and its engine have set up the task's networks. */
  async #join(signal: AbortSignal): Promise<ContainerNetworks> {
    const { overlays } = this.#modules;
    const { id, nativeNetworks: native } = this.#task;
    const joined = (await this.#context.network?.join(signal)) ?? UNJOINED.joined;
    const interfaces = enginesInterfaces(joined);
    let api = native.length > 0 ? await overlays.holdNative(id, native, signal) : undefined;
    if (interfaces.length > 0) api = await overlays.hold(id, interfaces, signal);
    return api ? containerNetworks(this.#task, joined, api.minor) : { ...UNJOINED, joined };
  }

  /** @param mayLink as in {@link placeApiSocket} */
  async #create(
    networks: ContainerNetworks,
    signal: AbortSignal,
    mayLink: boolean = true,
  ): Promise<void> {
    const { docker } = this.#modules;
    await refuseSubpaths(containerSpec(this.#task).mounts, docker, signal);
    await refuseUnenforced(this.#task, docker, signal);
    await this.volumes.prepare(signal);
    const rendered = this.#taskFiles();
    const { readOnlyDirectories: directories, writableSecrets } = containerSpec(this.#task);
    const { root, hasSelinux } = await fileSecurity(docker, [...rendered, ...directories], signal);
    const { fileDir, writableFiles } = this.#modules;
    const written = fileDir.write(keyOf(this.#task), rendered, root, root);
    const files =
      writableSecrets.length > 0
        ? await writableFiles.place(this.#task, written, root, signal)
        : written;
    const { mounts, links } = this.#mounts(mayLink);
    const options = toContainer(
      this.#with(await keepingExec(mounts, docker, signal)),
      this.#context.scope,
      files,
      networks,
      this.#modules.interfaces,
    );
    const adapted = (await this.#context.adapt?.(options, signal)) ?? options;
    const mounted = await this.imageVolumes.mountedIn(adapted, signal);
    const base = directories.length > 0 ? fileDir.notePath(keyOf(this.#task), "directories") : "";
    const built = await withDirectories(
      mounted,
      { directories, files, base, shift: root },
      docker,
      signal,
    );
    const limited = (await this.#modules.logLimit?.apply(built.options, signal)) ?? built.options;
    const create = async (): Promise<void> => {
      this.#deleted = false;
      const { id } = await this.#unlessFailing(
        this.#view.change(() => docker.createContainer(limited), signal),
        signal,
      );
      this.createdId = id;
      this.isFresh = true;
    };
    try {
      await create();
    } catch (error) {
      if (!isSwarmError(error, "exists")) throw error;
      const earlier = await this.#own(error, signal);
      this.createdId = earlier.Id;
      if (lacksAddresses(earlier, networks)) {
        await this.delete(signal);
        await create();
      }
    }
    if (hasSelinux)
      await relabel(built.sources, await this.#view.inspect(signal), this.#modules.log, signal);
    if (await this.#link(links, signal)) return this.#connect(networks, signal);
    await this.delete(signal);
    await this.#create(networks, signal, false);
  }

  #taskFiles(): readonly TaskFile[] {
    const { secrets, configs, env } = containerSpec(this.#task);
    const scope = this.#context.scope;
    return renderTaskFiles(
      { secrets, configs, scope, env: expandEnv(env, scope) },
      this.#context.files,
    );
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
    throw failedPrecondition(text, { cause: conflict });
  }

  /**
   * Creates the links in the container; those of an earlier attempt are replaced. False if the engine refuses, as some
   * versions do for every container with a file that is mounted inside a read-only mount.
   */
  async #link(links: readonly Link[], signal: AbortSignal): Promise<boolean> {
    if (links.length === 0) return true;
    const archive = await archiveOf(links);
    try {
      await this.#view.change((container) => container.putArchive(archive, { path: "/" }), signal);
      return true;
    } catch (error) {
      if (!isSwarmError(error, "internal") || isShortage(error)) throw error;
      const fields = { taskId: this.#task.id, reason: error.message };
      this.#modules.log.warn(
        fields,
        "task gets a docker socket that works only until swarmd restarts",
      );
      return false;
    }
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

  /** The task's mounts, with cluster volumes and the engine's socket replaced by their paths on this node. */
  #mounts(mayLink: boolean): SocketMounts {
    const container = containerSpec(this.#task);
    const mounts = placeClusterMounts(container.mounts, this.#task, this.#context.files);
    return placeApiSocket(
      { ...container, mounts },
      this.#context.scope,
      this.#modules.apiSocket,
      mayLink,
    );
  }

  #with(mounts: readonly Mount[]): Task {
    const spec = make("TaskSpec", {
      ...this.#task.spec,
      runtime: "container",
      container: {
        ...containerSpec(this.#task),
        ...(this.#image && { image: this.#image }),
        mounts,
      },
    });
    return { ...this.#task, spec };
  }
}
