import { join } from "node:path";
import { textOf } from "../proc.ts";

const CONTAINERD_CONFIG = "/etc/containerd/config.toml";
const CONTAINERD_ROOT = "/var/lib/containerd";
const SNAPSHOTTER = "io.containerd.snapshotter.v1";

/** The fields of the engine's reply to `info` that say where it stores things. */
export interface StorageInfo {
  readonly DockerRootDir?: string;
  readonly Driver?: string;
  readonly DriverStatus?: readonly (readonly string[])[] | null;
}

/** The `root` of containerd's configuration: that key before the first table. */
function containerdRoot(config: string): string {
  const [top = ""] = config.split(/^\s*\[/m);
  return /^\s*root\s*=\s*(["'])(.+?)\1/m.exec(top)?.[2] ?? CONTAINERD_ROOT;
}

/** Whether the engine keeps its images in containerd's store. */
export function usesContainerd({ DriverStatus: status }: StorageInfo): boolean {
  return status?.some(([, value]) => value === SNAPSHOTTER) ?? false;
}

/** Directories where containerd may store content by digest, as a separate service or started by the engine. */
export function contentDirs({ DockerRootDir: root = "/" }: StorageInfo): readonly string[] {
  return [containerdRoot(textOf(CONTAINERD_CONFIG)), join(root, "containerd/daemon")].map((dir) =>
    join(dir, "io.containerd.content.v1.content/blobs"),
  );
}

/** The engine's `data-root`, then the directories that may be on other disks, with the image directory last. */
export function storagePaths(
  info: StorageInfo,
  read: (path: string) => string = textOf,
): readonly string[] {
  const { DockerRootDir: root, Driver: driver = "" } = info;
  if (!root) return [];
  const layers = usesContainerd(info)
    ? containerdRoot(read(CONTAINERD_CONFIG))
    : join(root, driver);
  return [root, join(root, "volumes"), join(root, "containers"), layers];
}
