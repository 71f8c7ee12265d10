import { existsSync } from "node:fs";
import { posix } from "node:path";
import type {
  ContainerCreateOptions,
  ContainerInfo,
  ContainerInspectInfo,
  HostConfig,
} from "dockerode";
import { CONTAINER_LABEL } from "../../../contract/api/extra-containers.ts";
import { STACK_LABEL, TASK_ID_LABEL } from "../../../contract/api/labels.ts";
import { IMAGE_PATH_LABEL } from "../../../contract/image-volume.ts";
import { isAnonymousName } from "../../../contract/local-volume.ts";
import { isErrnoException } from "../../../lib/errno.ts";
import { failedPrecondition, onCode, unavailable } from "../../../lib/errors.ts";
import { imageReplicaOf } from "../../../model/data/image-volumes.ts";
import { mountKey } from "../../../model/data/volume-access.ts";
import { make } from "../../../proto/codec.ts";
import { MountType, TaskState, type Task } from "../../../proto/generated.ts";
import { checkVolume, ownerLabels } from "../volume-guard.ts";
import { noteSource, sourceOf, takeOverSource, volumeNameAt } from "../volume-source.ts";
import { undoInterruptedSwap } from "../volume-swap.ts";
import type { ContainerView } from "./container-view.ts";
import type { DockerModules } from "./docker-modules.ts";
import { engineCall } from "./engine-client.ts";
import { EngineVolumeStore } from "./volume-store.ts";
import { imageVolumeAt } from "../../../contract/image-volume-at.ts";

type Modules = Pick<DockerModules, "docker" | "clock" | "log" | "startingVolumes">;

/** A volume that a container has because its image declares it. */
interface Mounted {
  readonly name: string;
  readonly target: string;
  /** The data directory of the anonymous volume that the container has in its place; empty if it has the named one. */
  readonly source: string;
}

function cleaned(path: string): string {
  return posix.resolve("/", path);
}

/** The paths at which the task itself mounts something. */
function ownTargets({ Mounts, Tmpfs }: HostConfig = {}): ReadonlySet<string> {
  const targets = [...(Mounts ?? []).map(({ Target }) => Target), ...Object.keys(Tmpfs ?? {})];
  return new Set(targets.map(cleaned));
}

/** The engine mounts a named volume only at such a path. */
function isMountable(path: string): boolean {
  return path.startsWith("/") && cleaned(path) !== "/";
}

/** The volumes that only the image of one container declares. In Compose mode they get names, and outlast the task. */
export class ImageVolumes {
  readonly #task: Task;
  readonly #view: Pick<ContainerView, "find">;
  readonly #modules: Modules;
  /** Empty if the container keeps no such volumes. */
  readonly #replica: string;
  /** Whether the container's anonymous volumes are the replica's latest data, and not yet noted as that. */
  #mayAdopt: boolean;
  /** Undefined until the container was seen. */
  #mounted: readonly Mounted[] | undefined;

  /** @param isStep whether the container is an init step, which has only the volumes of the main container */
  constructor(task: Task, view: Pick<ContainerView, "find">, modules: Modules, isStep: boolean) {
    this.#task = task;
    this.#view = view;
    this.#modules = modules;
    this.#replica = isStep ? "" : imageReplicaOf(task);
    const state = task.status?.state;
    this.#mayAdopt = state === TaskState.STARTING || state === TaskState.RUNNING;
  }

  /** `options` with a named volume wherever the image declares one and they mount nothing. */
  async mountedIn(
    options: ContainerCreateOptions,
    signal: AbortSignal,
  ): Promise<ContainerCreateOptions> {
    if (this.#replica === "") return options;
    this.#mounted = undefined;
    const inspect = () => this.#modules.docker.getImage(options.Image ?? "").inspect();
    // The creation of the container reports a missing image.
    const image = await engineCall(inspect, signal).catch(onCode(undefined, "not-found"));
    const declared = Object.keys(image?.Config?.Volumes ?? {}).filter(isMountable);
    const taken = ownTargets(options.HostConfig);
    const Mounts = [...(options.HostConfig?.Mounts ?? [])];
    for (const Target of new Set(declared.map(cleaned))) {
      if (taken.has(Target)) continue;
      await this.#claim(Target, signal);
      Mounts.push({ Type: "volume", Source: this.#nameAt(Target), Target });
    }
    return { ...options, HostConfig: { ...options.HostConfig, Mounts } };
  }

  /** The names of the volumes that have the container's files, or will get them when it has stopped. */
  async names(signal: AbortSignal): Promise<readonly string[]> {
    return (await this.#find(signal)).map(({ name }) => name);
  }

  /** Whether an adopted container, which has not started yet, has anonymous volumes in place of the named ones. */
  async areAnonymous(signal: AbortSignal): Promise<boolean> {
    const found = this.#replica === "" ? undefined : await this.#view.find(signal);
    return found ? this.#mountsOf(found).some(({ source }) => source !== "") : false;
  }

  /**
   * Call it before the container's first start, and dispose of the result after it.
   * @throws SwarmError `unavailable` while another container uses one of the volumes
   */
  async acquire(signal: AbortSignal): Promise<Disposable> {
    const names = await this.names(signal);
    const { startingVolumes: starting } = this.#modules;
    const busy = names.find((name) => starting.has(name));
    if (busy) throw unavailable(`another task is starting on volume ${busy}`);
    for (const name of names) starting.add(name);
    const release = (): void => names.forEach((name) => starting.delete(name));
    try {
      for (const name of names) {
        await this.#mustBeUnused(name, signal);
        await this.#takeOver(name, signal);
      }
    } catch (error) {
      release();
      throw error;
    }
    return { [Symbol.dispose]: release };
  }

  /** Moves the files of the stopped container's anonymous volumes into the named ones. Does nothing if it has none. */
  async handOn(signal: AbortSignal): Promise<void> {
    for (const { name, source } of await this.#find(signal))
      if (source !== "") await this.#takeOver(name, signal, source);
  }

  #nameAt(target: string): string {
    const container = this.#task.annotations?.labels[CONTAINER_LABEL] ?? "";
    return imageVolumeAt(this.#replica, container, target);
  }

  #mountsOf({ Mounts, HostConfig: config }: ContainerInspectInfo): readonly Mounted[] {
    const taken = ownTargets(config);
    const mounts = Mounts.flatMap(({ Name = "", Destination, Source }): Mounted | [] => {
      const target = cleaned(Destination);
      const name = this.#nameAt(target);
      if (Name === name) return { name, target, source: "" };
      const isOfImage = isAnonymousName(Name) && isMountable(Destination) && !taken.has(target);
      return isOfImage ? { name, target, source: Source } : [];
    });
    // The engine lists them in any order, and a status must change only with its facts.
    return mounts.toSorted((a, b) => (a.name < b.name ? -1 : 1));
  }

  async #find(signal: AbortSignal): Promise<readonly Mounted[]> {
    if (this.#replica === "") return [];
    if (this.#mounted) return this.#mounted;
    const found = await this.#view.find(signal);
    if (!found) return [];
    const mayAdopt = this.#mayAdopt && found.State.Status !== "created";
    const mounted: Mounted[] = [];
    for (const one of this.#mountsOf(found))
      if (one.source === "" || (await this.#isAdopted(one, mayAdopt, signal))) mounted.push(one);
    this.#mayAdopt = false;
    return (this.#mounted = mounted);
  }

  /** Whether the named volume is to get the files of the anonymous one. Without access to the engine's disk, it cannot. */
  async #isAdopted(
    { name, target, source }: Mounted,
    mayAdopt: boolean,
    signal: AbortSignal,
  ): Promise<boolean> {
    if (!mayAdopt || !existsSync(source))
      return (await sourceOf(await this.#pathOf(name, signal))) === source;
    // A successor that runs already must keep its own files.
    if (await this.#userOf(name, signal)) return false;
    const path = await this.#claim(target, signal).catch(onCode("", "denied"));
    try {
      if (path !== "") await noteSource(path, source);
      return path !== "";
    } catch (error) {
      if (!isErrnoException(error)) throw error;
      const fields = { volume: name, reason: error.message };
      this.#modules.log.warn(fields, "an anonymous volume cannot be kept, and ends with its task");
      return false;
    }
  }

  /** Creates the volume for `target` if it is missing, and returns its data directory. Throws `denied` if it is not the task's. */
  async #claim(target: string, signal: AbortSignal): Promise<string> {
    const task = this.#task;
    const Name = this.#nameAt(target);
    const mount = make("Mount", { type: MountType.VOLUME, source: Name, target });
    const stack = task.serviceAnnotations?.labels[STACK_LABEL];
    const Labels = {
      ...(stack && { [STACK_LABEL]: stack }),
      [IMAGE_PATH_LABEL]: target,
      ...ownerLabels(task, mount),
    };
    const { docker } = this.#modules;
    // The engine leaves an existing volume as it is.
    await engineCall(() => docker.createVolume({ Name, Labels }), signal);
    const found = await engineCall(() => docker.getVolume(Name).inspect(), signal);
    // Anyone who deploys can choose the name, so the mount counts as a member's, never as an admin's.
    const guards = [{ key: mountKey(task.spec, mount), isByMember: true }];
    const volumeAccess = make("VolumeAccess", { ...task.volumeAccess, guards });
    checkVolume({ ...task, volumeAccess }, mount, Name, {
      driver: found.Driver,
      options: found.Options ?? {},
      labels: found.Labels ?? {},
    });
    undoInterruptedSwap(found.Mountpoint);
    return found.Mountpoint;
  }

  async #pathOf(name: string, signal: AbortSignal): Promise<string> {
    const inspect = () => this.#modules.docker.getVolume(name).inspect();
    const found = await engineCall(inspect, signal).catch(onCode(undefined, "not-found"));
    return found?.Mountpoint ?? "";
  }

  /** A running container with the volume. The task's own init steps do not count. */
  async #userOf(volume: string, signal: AbortSignal): Promise<ContainerInfo | undefined> {
    const filters = { volume: [volume] };
    const running = await engineCall(
      () => this.#modules.docker.listContainers({ filters }),
      signal,
    );
    return running.find(({ Labels }) => Labels[TASK_ID_LABEL] !== this.#task.id);
  }

  async #mustBeUnused(volume: string, signal: AbortSignal): Promise<void> {
    const other = await this.#userOf(volume, signal);
    if (!other) return;
    const name = other.Names[0]?.slice(1) ?? other.Id;
    throw unavailable(`waits until container ${name} has stopped, which uses volume ${volume}`);
  }

  /** Takes over the volume's source, or with `only` just that source. */
  async #takeOver(name: string, signal: AbortSignal, only?: string): Promise<void> {
    const { docker, clock } = this.#modules;
    const path = await this.#pathOf(name, signal);
    const source = await sourceOf(path);
    if (source === "" || source !== (only ?? source)) return;
    await this.#mustBeUnused(volumeNameAt(source), signal);
    const store = new EngineVolumeStore(docker);
    try {
      await takeOverSource({ name, path }, clock.now(), { store, signal });
    } catch (error) {
      if (!isErrnoException(error)) throw error;
      const text = `the files in ${source} cannot be moved to volume ${name}: ${error.message}. Next: check that node's disk`;
      throw failedPrecondition(text, { cause: error });
    }
  }
}
