/** The one description of what a task stores, and where (docs/data.md). */
import { cleanPath, isDataTarget, isDeclaredData, mayHoldData } from "../../contract/bind-mount.ts";
import { boundDirectory, isLocalVolume, isOnDisk } from "../../contract/local-volume.ts";
import {
  BindSourceState,
  MountType,
  type BindSource,
  type Mount,
  type TaskSpec,
  type VolumeCopy,
} from "../../proto/generated.ts";
import type { MaybeSpec } from "../containers.ts";
import { taskMounts } from "../workload.ts";

export interface Storage {
  /** `node` if any of the data is on the task's node only, even if some is shared. */
  readonly kind: "none" | "node" | "shared";
  /** The sources of the named volumes on the node, each once. They may be templates. */
  readonly volumes: readonly string[];
  /** Those of `volumes` that are mounted only where files are temporary or logs. A replica can start without them. */
  readonly disposable: readonly string[];
  /** Whether the data binds the replica to its node: there is a directory, or a volume that is not disposable. */
  readonly holdsReplica: boolean;
  /** The sources of the writable bind mounts with data on the node. */
  readonly directories: readonly string[];
  /** The sources of the writable mounts that tasks on other nodes would see too. */
  readonly shared: readonly string[];
  /** The sources of all writable mounts with data. */
  readonly written: readonly string[];
  /** The paths on the node that `written` refers to, including those in a volume's driver options. */
  readonly writtenPaths: readonly string[];
  /** Whether a second task with this storage could damage the data. */
  readonly isWritable: boolean;
  /** Whether the task has any storage, including an anonymous volume, which ends with the task. */
  readonly isStateful: boolean;
}

/**
 * What a node has reported about the sources of mounts. It is needed because a spec shows neither a network file system
 * nor the options of an external volume.
 */
export interface Site {
  readonly bindSource: (source: string) => BindSource | undefined;
  readonly copy: (source: string) => VolumeCopy | undefined;
}

/** Where the content of one mount is. `task` stands for an anonymous volume. */
type Place = "nowhere" | "task" | "volume" | "directory" | "shared";

const NO_REPORTS: Site = { bindSource: () => undefined, copy: () => undefined };

const NO_STORAGE: Storage = {
  kind: "none",
  volumes: [],
  disposable: [],
  holdsReplica: false,
  directories: [],
  shared: [],
  written: [],
  writtenPaths: [],
  isWritable: false,
  isStateful: false,
};

/** Whether the mount is a named volume that its own options put on the disk of one node. */
export function isLocalMount({ type, source, volume }: Mount): boolean {
  const { name: driver = "", options } = volume?.driver ?? {};
  const fileSystem = options?.["type"] ?? "";
  return type === MountType.VOLUME && isLocalVolume({ source, driver, fileSystem });
}

/** The path on the node that a bind mount or a volume's options refer to, in its shortest form; empty if there is none. */
export function hostPathOf({ type, source, volume }: Mount): string {
  if (type === MountType.BIND) return cleanPath(source);
  return type === MountType.VOLUME ? cleanPath(boundDirectory(volume?.driver?.options ?? {})) : "";
}

/** Whether tasks with this spec find the copy's data on other nodes too. */
export function isSharedCopy({ isRemote, isBound }: VolumeCopy, spec: MaybeSpec): boolean {
  return isRemote || (isBound && spec?.placement?.sharedDirectories === true);
}

function placeOfVolume(mount: Mount, spec: TaskSpec, site: Site): Place {
  const { name: driver = "", options } = mount.volume?.driver ?? {};
  const fileSystem = options?.["type"] ?? "";
  if (fileSystem === "tmpfs") return "task";
  if (!isOnDisk({ driver, fileSystem })) return "shared";
  if (!isLocalMount(mount)) return "task";
  const path = hostPathOf(mount);
  if (path !== "" && (spec.placement?.sharedDirectories || site.bindSource(path)?.isNetwork))
    return "shared";
  const copy = site.copy(mount.source);
  return copy && isSharedCopy(copy, spec) ? "shared" : "volume";
}

function placeOf(mount: Mount, spec: TaskSpec, site: Site): Place {
  const { type, source, target, readOnly } = mount;
  if (type === MountType.CLUSTER) return "shared";
  if (type === MountType.VOLUME) return placeOfVolume(mount, spec, site);
  if (type !== MountType.BIND || readOnly) return "nowhere";
  const reported = site.bindSource(source);
  const holdsData = mayHoldData(source, target) && reported?.state !== BindSourceState.SPECIAL;
  if (!holdsData && !isDeclaredData(target, spec.dataTargets)) return "nowhere";
  if (spec.placement?.sharedDirectories) return "shared";
  return reported?.isNetwork ? "shared" : "directory";
}

function describe(spec: TaskSpec, site: Site): Storage {
  const mounts = taskMounts(spec)
    .map((mount) =>
      mount.type === MountType.BIND ? { ...mount, source: hostPathOf(mount) } : mount,
    )
    .map((mount) => ({ ...mount, place: placeOf(mount, spec, site) }));
  const sourcesIn = (place: Place, among = mounts): readonly string[] => [
    ...new Set(among.filter((one) => one.place === place).map(({ source }) => source)),
  ];
  const writable = mounts.filter(({ readOnly }) => !readOnly);
  const volumes = sourcesIn("volume");
  const directories = sourcesIn("directory");
  const needed = sourcesIn(
    "volume",
    mounts.filter(({ target }) => isDataTarget(target, spec.dataTargets)),
  );
  const written = [
    ...new Set([
      ...sourcesIn("volume", writable),
      ...directories,
      ...sourcesIn("shared", writable),
    ]),
  ];
  const elsewhere = sourcesIn("shared").length > 0 ? "shared" : "none";
  return {
    kind: volumes.length + directories.length > 0 ? "node" : elsewhere,
    volumes,
    disposable: volumes.filter((source) => !needed.includes(source)),
    holdsReplica: needed.length + directories.length > 0,
    directories,
    shared: sourcesIn("shared", writable),
    written,
    writtenPaths: writable
      .filter(({ source }) => written.includes(source))
      .map(hostPathOf)
      .filter(Boolean),
    isWritable: written.length > 0,
    isStateful: mounts.some(({ place }) => place !== "nowhere"),
  };
}

const described = new WeakMap<TaskSpec, Storage>();

/**
 * The storage of a task with `spec`. Without a `site`, all storage counts as local unless the spec shows that it is
 * shared. That is the safe error: the task waits for its node, rather than starting without its data.
 */
export function storageOf(spec: MaybeSpec, site?: Site): Storage {
  if (!spec || taskMounts(spec).length === 0) return NO_STORAGE;
  if (site) return describe(spec, site);
  const storage = described.get(spec) ?? describe(spec, NO_REPORTS);
  described.set(spec, storage);
  return storage;
}

/**
 * An earlier task's spec, plus the mount targets that `current` declares to be data, since that task has written to
 * them too.
 */
export function withDataTargets(spec: TaskSpec | null, current: MaybeSpec): TaskSpec | null {
  const declared = current?.dataTargets ?? [];
  if (!spec || declared.every((target) => spec.dataTargets.includes(target))) return spec;
  return { ...spec, dataTargets: [...spec.dataTargets, ...declared] };
}

/** Whether the task has a named volume that, by its spec, exists on its node only. */
export function hasLocalVolume(spec: MaybeSpec): boolean {
  return storageOf(spec).volumes.length > 0;
}

/**
 * The sources of the spec's named local volumes that are not disposable. Only these make a task wait for its node, or
 * cause a finding of `swarm doctor` or a default backup.
 */
export function neededVolumes(spec: MaybeSpec): readonly string[] {
  const { volumes, disposable } = storageOf(spec);
  return volumes.filter((source) => !disposable.includes(source));
}
