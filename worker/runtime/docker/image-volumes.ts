import { existsSync } from "node:fs";
import { join } from "node:path";
import type {
  ContainerCreateOptions,
  ContainerInfo,
  ContainerInspectInfo,
  MountSettings,
  VolumeInspectInfo,
} from "dockerode";
import { CONTAINER_LABEL } from "../../../contract/api/extra-containers.ts";
import { SERVICE_ID_LABEL, STACK_LABEL, TASK_ID_LABEL } from "../../../contract/api/labels.ts";
import { isDataTarget } from "../../../contract/bind-mount.ts";
import { imageVolumeAt } from "../../../contract/image-volume-at.ts";
import { IMAGE_PATH_LABEL, replicaInName } from "../../../contract/image-volume.ts";
import { isErrnoException } from "../../../lib/errno.ts";
import { failedPrecondition, onCode, unavailable } from "../../../lib/errors.ts";
import { imageReplicaOf } from "../../../model/data/image-volumes.ts";
import { mountKey } from "../../../model/data/volume-access.ts";
import { make } from "../../../proto/codec.ts";
import { MountType, TaskState, type Task } from "../../../proto/generated.ts";
import { checkVolume, ownerLabels } from "../volume-guard.ts";
import { keepingOf, type Keeping } from "../volume-keeping.ts";
import { noteSource, sourceOf, takeOverSource, volumeNameAt } from "../volume-source.ts";
import { isKnownEmpty, removeIfEmpty, undoInterruptedSwap } from "../volume-swap.ts";
import {
  anonymousVolumesOf,
  cleaned,
  hasFilesAt,
  isMountable,
  isPlainAnonymous,
  otherTargets,
  type AnonymousVolume,
} from "./anonymous-mounts.ts";
import { containerSpec } from "./container-config.ts";
import type { ContainerView } from "./container-view.ts";
import type { DockerModules } from "./docker-modules.ts";
import { engineCall } from "./engine-client.ts";
import { mustGetFiles, type WrittenMount } from "./needed-volumes.ts";
import { EngineVolumeStore } from "./volume-store.ts";

type Modules = Pick<DockerModules, "docker" | "clock" | "log" | "startingVolumes">;

export interface ContainerRole {
  /** Whether the container is an init step, which has only the volumes of the main container. @default false */
  readonly isStep?: boolean;
  /** The status of the whole task, for a sidecar. @default that of the container's own task */
  readonly taskStatus?: Task["status"];
}

/** A named volume that has the files of one of the container's anonymous mounts, or will get them. */
interface Mounted {
  readonly name: string;
  readonly target: string;
  /** Its data directory. */
  readonly path: string;
  /** The data directory of the anonymous volume that the container has in its place; empty if it has the named one. */
  readonly source: string;
}

/** The engine lists mounts in any order, and a status must change only with its facts. */
function byName(a: Mounted, b: Mounted): number {
  return a.name < b.name ? -1 : 1;
}

/**
 * The anonymous volumes of one container: those of its image, and its mounts without a source. They are replaced by
 * named volumes ("image volumes"), which outlast the task. If the container runs on real anonymous volumes instead,
 * those are "adopted": each is noted as the "source" of a named volume, which gets its files after the stop.
 */
export class ImageVolumes {
  readonly #task: Task;
  readonly #view: Pick<ContainerView, "find">;
  readonly #modules: Modules;
  /** Empty if the container has no such volumes. */
  readonly #replica: string;
  readonly #isStep: boolean;
  #keeping: Keeping;
  /** Whether the container's anonymous volumes are the replica's latest data, and not yet noted as that. */
  #mayAdopt: boolean;
  /** Undefined until the container was seen. */
  #mounted: readonly Mounted[] | undefined;
  /**
   * The anonymous volumes of a container that an earlier version of Skep created, if no named volume gets their files.
   */
  #unadopted: readonly AnonymousVolume[] = [];
  /** The volumes that were seen with files. */
  readonly #used: Set<string>;

  constructor(
    task: Task,
    view: Pick<ContainerView, "find">,
    modules: Modules,
    { isStep = false, taskStatus: status = task.status }: ContainerRole,
  ) {
    this.#task = task;
    this.#view = view;
    this.#modules = modules;
    this.#isStep = isStep;
    this.#replica = isStep ? "" : imageReplicaOf(task);
    this.#keeping = this.#replica === "" ? "anonymous" : keepingOf(task);
    const state = status?.state;
    this.#mayAdopt = state === TaskState.STARTING || state === TaskState.RUNNING;
    this.#used = new Set(status?.container?.filledImageVolumes);
  }

  /** `options` with a named volume wherever the container would get an anonymous one. */
  async mountedIn(
    options: ContainerCreateOptions,
    signal: AbortSignal,
  ): Promise<ContainerCreateOptions> {
    this.#mounted = this.#keeping === "anonymous" ? [] : undefined;
    const isAnonymous = this.#keeping === "anonymous";
    // The volumes of an init step's image are never recorded, so each update would take them for new ones.
    const isUnchecked =
      this.#isStep || (isAnonymous && this.#task.writtenMountTargets.length === 0);
    if (isUnchecked || this.#keeping === "adopted") return options;
    const inspect = () => this.#modules.docker.getImage(options.Image ?? "").inspect();
    // The creation of the container reports a missing image.
    const image = await engineCall(inspect, signal).catch(onCode(undefined, "not-found"));
    const own = options.HostConfig?.Mounts ?? [];
    const taken = new Set([
      ...otherTargets(options.HostConfig),
      ...own.map(({ Target }) => cleaned(Target)),
    ]);
    const declared = Object.keys(image?.Config?.Volumes ?? {}).filter(isMountable);
    const ofImage = [...new Set(declared.map(cleaned))]
      .filter((target) => !taken.has(target) && this.#holdsData(target))
      .map((Target): MountSettings => ({ Type: "volume", Source: "", Target }));
    const isKept = (mount: MountSettings): boolean =>
      isPlainAnonymous(mount) && isMountable(mount.Target) && this.#holdsData(mount.Target);
    if (image) {
      const paths = ofImage.map(({ Target }) => Target);
      await this.#mustGetFiles(own, [...taken, ...paths], paths, signal);
    }
    if (isAnonymous) return options;
    const Mounts: MountSettings[] = [];
    const mounted: Mounted[] = [];
    for (const mount of [...own, ...ofImage]) {
      if (isKept(mount)) mounted.push(await this.#prepare(mount, signal));
      Mounts.push(isKept(mount) ? this.#named(mount) : mount);
    }
    if (image) this.#mounted = mounted.toSorted(byName);
    if (mounted.length === 0) return options;
    return { ...options, HostConfig: { ...options.HostConfig, Mounts } };
  }

  /** The names of the volumes that have the container's files, or will get them when it has stopped. */
  async names(signal: AbortSignal): Promise<readonly string[]> {
    return (await this.#find(signal)).map(({ name }) => name);
  }

  /** Those of {@link names} that have files now. The engine is not asked. */
  async filled(): Promise<readonly string[]> {
    const names: string[] = [];
    for (const { name, path, source } of this.#mounted ?? [])
      if (!(await isKnownEmpty(existsSync(source) ? source : path))) names.push(name);
    for (const name of names) this.#used.add(name);
    return names;
  }

  /**
   * Whether the container, which has not started yet, must be created again: see {@link Keeping}. An earlier release may
   * also have created it, with anonymous volumes in place of the named ones.
   * @param isFresh whether this process has created it
   */
  async needOtherMounts(isFresh: boolean, signal: AbortSignal): Promise<boolean> {
    if (this.#keeping === "anonymous" || this.#keeping === "adopted") return false;
    const found = isFresh ? undefined : await this.#view.find(signal);
    const anonymous = (found ? this.#anonymousOf(found) : []).map((one) =>
      this.#nameAt(one.target),
    );
    if (this.#keeping === "named") return anonymous.length > 0;
    for (const name of [...(await this.names(signal)), ...anonymous]) {
      if (!(await this.#isInUse(name, signal))) continue;
      this.#keeping = "adopted";
      this.#mayAdopt = true;
      return true;
    }
    return anonymous.length > 0;
  }

  /**
   * Call it before the container's first start, and dispose of the result after it.
   * @throws SwarmError `unavailable` while another container uses one of the volumes
   */
  async acquire(signal: AbortSignal): Promise<Disposable> {
    const names = await this.names(signal);
    await this.#mustGetSavedFiles(names, signal);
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

  /** Whether removing the container with its anonymous volumes would delete files. Call {@link names} first. */
  async haveUnadoptedFiles(): Promise<boolean> {
    for (const { path } of this.#unadopted) if (await hasFilesAt(path)) return true;
    return false;
  }

  /**
   * Removes the volumes of the deleted container that it has never filled, since many images declare one that they do
   * not use. Two kinds of empty volume stay:
   * - One that had files: the managers' record may still show them, so they would take its removal for data loss.
   * - One inside another mount: a later task would take it for a new volume, and be refused for hiding files of the
   *   outer mount, although it has always hidden them.
   */
  async removeUnused(signal: AbortSignal): Promise<void> {
    const { docker, log } = this.#modules;
    const outer = containerSpec(this.#task).mounts.map(({ target }) => `${cleaned(target)}/`);
    for (const { name, target, path } of this.#mounted ?? []) {
      if (outer.some((one) => target.startsWith(one))) continue;
      if (this.#used.has(name) || (await sourceOf(path)) !== "") continue;
      // The engine refuses while any other container has the volume. The last one to go removes it.
      const remove = () => engineCall(() => docker.getVolume(name).remove(), signal);
      await removeIfEmpty(path, remove, signal).catch((err: unknown) => {
        signal.throwIfAborted();
        log.debug({ volume: name, err }, "an empty volume of an image stays");
      });
    }
  }

  get #container(): string {
    return this.#task.annotations?.labels[CONTAINER_LABEL] ?? "";
  }

  #nameAt(target: string): string {
    return imageVolumeAt(this.#replica, this.#container, target);
  }

  #holdsData(target: string): boolean {
    return isDataTarget(target, this.#task.spec?.dataTargets);
  }

  #anonymousOf(found: ContainerInspectInfo): readonly AnonymousVolume[] {
    return anonymousVolumesOf(found).filter(({ target }) => this.#holdsData(target));
  }

  async #neededNames(signal: AbortSignal): Promise<readonly string[]> {
    if (!this.#task.needsAllImageVolumes) return this.#task.neededImageVolumes;
    const filters = { name: [`${this.#replica}.`], label: [IMAGE_PATH_LABEL] };
    const found = await engineCall(() => this.#modules.docker.listVolumes({ filters }), signal);
    return (found.Volumes ?? []).map(({ Name }) => Name);
  }

  /**
   * Those of the image volumes `names` that belong to this container. One that the node lacks is left out; the managers
   * decide about it.
   */
  async #writtenVolumes(names: readonly string[], signal: AbortSignal): Promise<WrittenMount[]> {
    const volumes: WrittenMount[] = [];
    for (const name of names) {
      const found = await this.#inspect(name, signal);
      const target = found?.Labels?.[IMAGE_PATH_LABEL] ?? "";
      if (!found || name !== this.#nameAt(target) || !this.#holdsData(target)) continue;
      const source = await sourceOf(found.Mountpoint);
      const path = existsSync(source) ? source : found.Mountpoint;
      volumes.push({ type: "image", source: name, target, path });
    }
    return volumes;
  }

  /** This container's mounts that the replica has written to (`Task.writtenMountTargets`). */
  async #writtenMounts(
    own: readonly MountSettings[],
    signal: AbortSignal,
  ): Promise<WrittenMount[]> {
    const targets = this.#task.writtenMountTargets
      .filter((one) => one.startsWith(`${this.#container}/`))
      .map((one) => cleaned(one.slice(this.#container.length)));
    const mounts: WrittenMount[] = [];
    for (const { Type: type, Source: source, Target, ReadOnly, VolumeOptions } of own) {
      const target = cleaned(Target);
      if (ReadOnly || !source || !targets.includes(target)) continue;
      if (type === "bind") mounts.push({ type, source, target, path: source });
      if (type !== "volume") continue;
      const subpath = VolumeOptions?.Subpath ?? "";
      const root = await this.#pathOf(source, signal);
      if (root !== "") mounts.push({ type, source, subpath, target, path: join(root, subpath) });
    }
    return mounts;
  }

  /**
   * @param own the mounts of the spec
   * @param declared those of `targets` that only the image declares
   */
  async #mustGetFiles(
    own: readonly MountSettings[],
    targets: readonly string[],
    declared: readonly string[],
    signal: AbortSignal,
  ): Promise<void> {
    const names = await this.#neededNames(signal);
    // A task that keeps anonymous volumes is checked only if it is a one-off task. `names` are then the volumes of its
    // service's replica.
    const isRun = this.#keeping === "anonymous";
    const isKnown = (target: string): boolean =>
      names.some(
        (name) =>
          name ===
          imageVolumeAt(isRun ? replicaInName(name) : this.#replica, this.#container, target),
      );
    const added = declared.filter((target) => !isKnown(target));
    const written = await this.#writtenVolumes(names, signal);
    if (added.length > 0) written.push(...(await this.#writtenMounts(own, signal)));
    const sources = own.map(({ Source }) => Source);
    await mustGetFiles(this.#task, written, { targets, sources, added, isRun });
  }

  /** The predecessor may have saved its first files when it stopped, after this container was created. */
  async #mustGetSavedFiles(mounted: readonly string[], signal: AbortSignal): Promise<void> {
    if (this.#keeping === "anonymous") return;
    const { neededImageVolumes: needed, writtenMountTargets, needsAllImageVolumes } = this.#task;
    const hasWritten = needed.length + writtenMountTargets.length > 0;
    const mayHide = hasWritten && mounted.some((name) => !needed.includes(name));
    const mayLack = needsAllImageVolumes || needed.some((name) => !mounted.includes(name));
    if (!mayHide && !mayLack) return;
    const { Mounts = [], HostConfig } = (await this.#view.find(signal)) ?? {};
    const targets = Mounts.map(({ Destination }) => cleaned(Destination));
    const ofSpec = containerSpec(this.#task).mounts.map(({ target }) => cleaned(target));
    const declared = targets.filter(
      (target) => !ofSpec.includes(target) && mounted.includes(this.#nameAt(target)),
    );
    const all = [...otherTargets(HostConfig), ...targets];
    await this.#mustGetFiles(HostConfig?.Mounts ?? [], all, declared, signal);
  }

  async #prepare(mount: MountSettings, signal: AbortSignal): Promise<Mounted> {
    const target = cleaned(mount.Target);
    const path = await this.#claim(target, signal, this.#labelsOf(mount));
    await this.#inherit(target, path, signal);
    return { name: this.#nameAt(target), target, path, source: "" };
  }

  /**
   * The mount with its named volume. It has the volume's labels, so that the engine creates the volume again with them
   * if it has just been removed as unused.
   */
  #named(mount: MountSettings): MountSettings {
    const VolumeOptions = {
      NoCopy: mount.VolumeOptions?.NoCopy ?? false,
      Labels: this.#labelsOf(mount),
      DriverConfig: { Name: "", Options: {} },
    };
    return { ...mount, Source: this.#nameAt(cleaned(mount.Target)), VolumeOptions };
  }

  /**
   * Notes that the empty volume at `path` is to get the files of the replica's last container, if that had ended before
   * this node was upgraded. Only a task that is bound to this node (global, or by its replica's volumes) does so: the
   * files of any other may be outdated.
   */
  async #inherit(target: string, path: string, signal: AbortSignal): Promise<void> {
    const { id, serviceId, slot, nodeId, volumeNodeId, serviceAnnotations } = this.#task;
    if (slot > 0 && (volumeNodeId === "" || volumeNodeId !== nodeId)) return;
    if (!(await isKnownEmpty(path)) || (await sourceOf(path)) !== "") return;
    const { docker } = this.#modules;
    const filters = { label: [`${SERVICE_ID_LABEL}=${serviceId}`] };
    const all = await engineCall(() => docker.listContainers({ all: true, filters }), signal);
    const prefix = `/${serviceAnnotations?.name}.${slot || nodeId}.`;
    // The engine lists the newest first.
    const last = all.find(
      ({ Names, Labels, State }) =>
        State !== "created" &&
        Names.some((name) => name.startsWith(prefix)) &&
        Labels[TASK_ID_LABEL] !== id &&
        (Labels[CONTAINER_LABEL] ?? "") === this.#container,
    );
    if (last?.State !== "exited") return;
    const inspect = () => docker.getContainer(last.Id).inspect();
    const found = await engineCall(inspect, signal).catch(onCode(undefined, "not-found"));
    const source = found && anonymousVolumesOf(found).find((one) => one.target === target)?.path;
    if (source && (await hasFilesAt(source))) await this.#noteSource(target, path, source);
  }

  async #find(signal: AbortSignal): Promise<readonly Mounted[]> {
    if (this.#replica === "") return [];
    if (this.#mounted) return this.#mounted;
    const found = await this.#view.find(signal);
    if (!found) return [];
    const mounted = found.Mounts.flatMap(
      ({ Name: name, Destination, Source: path }): Mounted | [] => {
        const target = cleaned(Destination);
        return name === this.#nameAt(target) ? { name, target, path, source: "" } : [];
      },
    );
    const hasRun = found.State.Status !== "created";
    const anonymous = this.#anonymousOf(found);
    if (!hasRun && anonymous.length > 0) return mounted;
    const isKept = this.#keeping !== "anonymous";
    const unadopted: AnonymousVolume[] = [];
    for (const one of anonymous) {
      const name = this.#nameAt(one.target);
      if (isKept && this.#mayAdopt) await this.#adopt(one, found, signal);
      const path = await this.#pathOf(name, signal);
      if ((await sourceOf(path)) === one.path)
        mounted.push({ name, target: one.target, path, source: one.path });
      else if (isKept) unadopted.push(one);
    }
    this.#mayAdopt = false;
    this.#unadopted = unadopted;
    return (this.#mounted = mounted.toSorted(byName));
  }

  /** Notes that the named volume is to get the files of the anonymous one. Without access to the engine's disk, it cannot. */
  async #adopt(
    { target, path: source }: AnonymousVolume,
    { Created }: ContainerInspectInfo,
    signal: AbortSignal,
  ): Promise<void> {
    if (!existsSync(source)) return;
    // A successor that runs already must keep its own files.
    const user = await this.#userOf(this.#nameAt(target), signal);
    const isSucceeded = user && user.Created >= Math.floor(Date.parse(Created) / 1_000);
    if (isSucceeded && this.#keeping !== "adopted") return;
    const path = await this.#claim(target, signal).catch(onCode("", "denied"));
    if (path !== "") await this.#noteSource(target, path, source);
  }

  async #noteSource(target: string, path: string, source: string): Promise<void> {
    try {
      await noteSource(path, source);
    } catch (error) {
      if (!isErrnoException(error)) throw error;
      const fields = { volume: this.#nameAt(target), reason: error.message };
      this.#modules.log.warn(fields, "an anonymous volume cannot be handed on to the next task");
    }
  }

  #labelsOf({
    Target,
    VolumeOptions,
  }: Pick<MountSettings, "Target" | "VolumeOptions">): Record<string, string> {
    const stack = this.#task.serviceAnnotations?.labels[STACK_LABEL];
    return {
      ...VolumeOptions?.Labels,
      ...(stack && { [STACK_LABEL]: stack }),
      [IMAGE_PATH_LABEL]: cleaned(Target),
      ...ownerLabels(this.#task, make("Mount")),
    };
  }

  /** Creates the volume for `target` if it is missing, and returns its data directory. Throws `denied` if it is not the task's. */
  async #claim(
    target: string,
    signal: AbortSignal,
    Labels = this.#labelsOf({ Target: target }),
  ): Promise<string> {
    const task = this.#task;
    const Name = this.#nameAt(target);
    const mount = make("Mount", { type: MountType.VOLUME, source: Name, target });
    const { docker } = this.#modules;
    // The engine leaves an existing volume as it is.
    await engineCall(() => docker.createVolume({ Name, Labels }), signal);
    const found = await engineCall(() => docker.getVolume(Name).inspect(), signal);
    // Anyone who deploys can choose the volume's name, so check the mount as if a team member had added it: the volume
    // must be the team's, or shared. An admin's mount would not be checked.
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

  #inspect(name: string, signal: AbortSignal): Promise<VolumeInspectInfo | undefined> {
    const inspect = () => this.#modules.docker.getVolume(name).inspect();
    return engineCall(inspect, signal).catch(onCode(undefined, "not-found"));
  }

  async #pathOf(name: string, signal: AbortSignal): Promise<string> {
    return (await this.#inspect(name, signal))?.Mountpoint ?? "";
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

  /** Whether another container runs on the volume, or on the anonymous one whose files it is to get. */
  async #isInUse(name: string, signal: AbortSignal): Promise<boolean> {
    if (await this.#userOf(name, signal)) return true;
    const source = await sourceOf(await this.#pathOf(name, signal));
    return source !== "" && (await this.#userOf(volumeNameAt(source), signal)) !== undefined;
  }

  async #mustBeUnused(volume: string, signal: AbortSignal): Promise<void> {
    const other = await this.#userOf(volume, signal);
    if (!other) return;
    const name = other.Names[0]?.slice(1) ?? other.Id;
    throw unavailable(`waits until container ${name} has stopped, which uses volume ${volume}`);
  }

  /**
   * Moves the files of the volume's source, an anonymous volume, into it. With `only`, does so only if that is the
   * source.
   */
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
