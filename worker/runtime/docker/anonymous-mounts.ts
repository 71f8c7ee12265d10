/** Which volumes of a container have no name, and are on the node's own disk. */
import { existsSync } from "node:fs";
import { posix } from "node:path";
import type { ContainerInspectInfo, HostConfig, MountSettings } from "dockerode";
import { isDataTarget } from "../../../contract/bind-mount.ts";
import { isAnonymousName } from "../../../contract/local-volume.ts";
import { isKnownEmpty } from "../volume-swap.ts";

export interface AnonymousVolume {
  readonly target: string;
  /** Its data directory. */
  readonly path: string;
}

export function cleaned(path: string): string {
  return posix.resolve("/", path);
}

/** The engine mounts a named volume only at such a path. */
export function isMountable(path: string): boolean {
  return path.startsWith("/") && cleaned(path) !== "/";
}

/** With a driver or its options, a volume is a tmpfs or refers to other storage. */
export function isPlainAnonymous({ Type, Source, VolumeOptions }: MountSettings): boolean {
  const { Name = "", Options } = VolumeOptions?.DriverConfig ?? {};
  const isPlain = (Name === "" || Name === "local") && Object.keys(Options ?? {}).length === 0;
  return Type === "volume" && !Source && isPlain;
}

/** The paths at which the container mounts anything but a plain anonymous volume. */
export function otherTargets({ Mounts, Tmpfs }: HostConfig = {}): ReadonlySet<string> {
  const mounts = (Mounts ?? []).filter((mount) => !isPlainAnonymous(mount));
  return new Set([...mounts.map(({ Target }) => Target), ...Object.keys(Tmpfs ?? {})].map(cleaned));
}

/** The container's own anonymous volumes: those of its image, and of its mounts. */
export function anonymousVolumesOf(found: ContainerInspectInfo): readonly AnonymousVolume[] {
  const taken = otherTargets(found.HostConfig);
  return found.Mounts.flatMap(({ Name = "", Destination, Source: path }) => {
    const target = cleaned(Destination);
    const isOwn = isAnonymousName(Name) && isMountable(Destination) && !taken.has(target);
    return isOwn ? { target, path } : [];
  });
}

/** False also if the directory is missing, as it is once its files were moved into a named volume. */
export async function hasFilesAt(path: string): Promise<boolean> {
  return existsSync(path) && !(await isKnownEmpty(path));
}

/** Whether removing the container with its anonymous volumes would delete data. */
export async function hasAnonymousFiles(found: ContainerInspectInfo): Promise<boolean> {
  if (found.State.Status === "created") return false;
  // The container's task is unknown, so assume that its service declared all its mounts as data (label `skep.data`).
  const declared = (found.HostConfig.Mounts ?? []).map(({ Target }) => Target);
  for (const { target, path } of anonymousVolumesOf(found))
    if (isDataTarget(target, declared) && (await hasFilesAt(path))) return true;
  return false;
}
