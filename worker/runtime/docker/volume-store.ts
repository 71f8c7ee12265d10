import { existsSync } from "node:fs";
import { dirname } from "node:path";
import type Docker from "dockerode";
import type { ContainerInfo } from "dockerode";
import { TASK_ID_LABEL } from "../../../contract/api/labels.ts";
import { boundDirectory, isAnonymousName, isOnDisk } from "../../../contract/local-volume.ts";
import type { StoredVolume, VolumeStore } from "../node-data.ts";
import { engineCall, engineCallIfFound } from "./engine-client.ts";
import { isImageVolume } from "../../../contract/image-volume.ts";
import { sourceOf, volumeNameAt } from "../volume-source.ts";

function hasEnded({ State }: ContainerInfo): boolean {
  return State === "exited" || State === "dead";
}

function anonymousMounts({
  Labels,
  Mounts,
}: ContainerInfo): readonly (readonly [string, StoredVolume["mount"]])[] {
  const taskId = Labels[TASK_ID_LABEL];
  return Mounts.flatMap(({ Name = "", Destination: target }) =>
    taskId !== undefined && isAnonymousName(Name) ? [[Name, { taskId, target }] as const] : [],
  );
}

/**
 * For each image volume (a named volume in place of an anonymous one), by name: the data directory of the anonymous
 * volume whose files it is yet to get.
 */
async function sourcesAmong(
  volumes: readonly Docker.VolumeInspectInfo[],
): Promise<ReadonlyMap<string, string>> {
  const sources = new Map<string, string>();
  for (const { Name, Mountpoint } of volumes) {
    const source = isImageVolume(Name) ? await sourceOf(Mountpoint) : "";
    if (source !== "") sources.set(Name, source);
  }
  return sources;
}

export class EngineVolumeStore implements VolumeStore {
  readonly runtime = "docker";
  readonly freezes: VolumeStore["freezes"];
  readonly #docker: Docker;

  constructor(docker: Docker, freezes?: VolumeStore["freezes"]) {
    this.freezes = freezes;
    this.#docker = docker;
  }

  async list(name: string, signal: AbortSignal): Promise<readonly StoredVolume[]> {
    const { Volumes: all } = await engineCall(() => this.#docker.listVolumes(), signal);
    const wanted = (all ?? []).filter(({ Name }) => name === "" || Name === name);
    if (wanted.length === 0) return [];
    const sources = await sourcesAmong(wanted);
    const containers = await this.#containers(sources.size > 0 ? "" : name, signal);
    const anonymous = new Map(containers.flatMap(anonymousMounts));
    const live = containers.filter((one) => !hasEnded(one));
    const mounted = new Set(live.flatMap(({ Mounts }) => Mounts.map(({ Name }) => Name)));
    const stopped = containers.filter((one) => hasEnded(one) && !(TASK_ID_LABEL in one.Labels));
    const held = new Set(stopped.flatMap(({ Mounts }) => Mounts.map(({ Name }) => Name)));
    // An anonymous volume whose files are, or will be, moved into a named one counts as a part of that one.
    const isHandedOn = ({ Name, Mountpoint }: Docker.VolumeInspectInfo): boolean =>
      anonymous.has(Name) &&
      ([...sources.values()].includes(Mountpoint) ||
        (existsSync(dirname(Mountpoint)) && !existsSync(Mountpoint)));
    return wanted
      .filter((one) => !isHandedOn(one))
      .map(({ Name, Driver, Options, Mountpoint, Labels }) => ({
        name: Name,
        path: Driver === "local" && Object.keys(Options ?? {}).length === 0 ? Mountpoint : "",
        boundDir: Driver === "local" ? boundDirectory(Options ?? {}) : "",
        ...(sources.has(Name) && { source: sources.get(Name) }),
        labels: Labels ?? {},
        isMounted: mounted.has(Name) || mounted.has(volumeNameAt(sources.get(Name) ?? "")),
        hasStoppedContainer: held.has(Name),
        mount: anonymous.get(Name),
        isRemote: !isOnDisk({ driver: Driver, fileSystem: Options?.["type"] ?? "" }),
      }));
  }

  async create(Name: string, Labels: StoredVolume["labels"], signal: AbortSignal): Promise<void> {
    await engineCall(() => this.#docker.createVolume({ Name, Labels }), signal);
  }

  /** Containers of ended tasks are kept for their logs. They would block the removal, so they are removed too. */
  async remove(name: string, signal: AbortSignal): Promise<void> {
    // A container that still runs, or that is not a task's, is never removed for a volume.
    const ended = (await this.#containers(name, signal)).filter(
      (one) => hasEnded(one) && TASK_ID_LABEL in one.Labels,
    );
    const removals = [
      ...ended.map(({ Id }) => this.#docker.getContainer(Id)),
      this.#docker.getVolume(name),
    ];
    // Nothing is forced: the engine refuses to remove the volume while any other container has it.
    for (const object of removals) await engineCallIfFound(() => object.remove(), signal);
  }

  async isOnlyUsedBy(name: string, taskId: string, signal: AbortSignal): Promise<boolean> {
    return (await this.#containers(name, signal)).every(
      (one) =>
        one.Labels[TASK_ID_LABEL] === taskId || (hasEnded(one) && TASK_ID_LABEL in one.Labels),
    );
  }

  #containers(volume: string, signal: AbortSignal): Promise<readonly ContainerInfo[]> {
    const filters: Record<string, string[]> = volume === "" ? {} : { volume: [volume] };
    return engineCall(() => this.#docker.listContainers({ all: true, filters }), signal);
  }
}
