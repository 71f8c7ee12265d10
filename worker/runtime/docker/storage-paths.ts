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

/** The engine's `data-root`, and then the directories that may be on other disks. */
export function storagePaths(
  { DockerRootDir: root, Driver: driver = "", DriverStatus: status }: StorageInfo,
  read: (path: string) => string = textOf,
): readonly string[] {
  if (!root) return [];
  const usesContainerd = status?.some(([, value]) => value === SNAPSHOTTER);
  const layers = usesContainerd ? containerdRoot(read(CONTAINERD_CONFIG)) : join(root, driver);
  return [root, join(root, "volumes"), join(root, "containers"), layers];
}
