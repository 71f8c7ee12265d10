/** The persistent data of a task, and where it is stored. */
import { isLocalVolume } from "../lib/local-volume.ts";
import {
  MountType,
  type LeftVolumes,
  type Mount,
  type Task,
  type TaskSpec,
} from "../proto/generated.ts";
import { taskMounts } from "./workload.ts";

type MaybeSpec = TaskSpec | null | undefined;

function mounts(spec: MaybeSpec, test: (mount: Mount) => boolean): boolean {
  return taskMounts(spec).some(test);
}

/** Whether the mount is a bind mount that may receive data. A socket, such as the Docker Engine's, holds none. */
export function isWritableBind({ type, readOnly, source }: Mount): boolean {
  return type === MountType.BIND && !readOnly && !source.endsWith(".sock");
}

function isVolume({ type }: Mount): boolean {
  return type === MountType.VOLUME || type === MountType.CLUSTER;
}

/** Whether the mount is a named volume that exists on one node only. */
export function isLocalMount({ type, source, volume }: Mount): boolean {
  const { name: driver = "", options } = volume?.driver ?? {};
  const fileSystem = options?.["type"] ?? "";
  return type === MountType.VOLUME && isLocalVolume({ source, driver, fileSystem });
}

/** Whether the task has a volume of any kind, or a writable bind mount. */
export function hasData(spec: MaybeSpec): boolean {
  return mounts(spec, isVolume) || mounts(spec, isWritableBind);
}

/** Whether the task has a volume that exists on its node only. */
export function hasLocalVolume(spec: MaybeSpec): boolean {
  return mounts(spec, isLocalMount);
}

/** Whether the task has a local volume, or a writable bind mount. */
export function hasDataOnNode(spec: MaybeSpec): boolean {
  return hasLocalVolume(spec) || mounts(spec, isWritableBind);
}

/** The node with the local volumes of the task's slot, if the task is on another one; otherwise null. */
export function leftVolumesOf({ nodeId, volumeNodeId, origin, spec }: Task): LeftVolumes | null {
  if (nodeId === "") return null;
  // The node was removed while the task waited for it.
  if (volumeNodeId !== "" && volumeNodeId !== nodeId && hasLocalVolume(spec))
    return { nodeId: volumeNodeId, hostname: "" };
  const left = origin?.leftVolumes;
  return left && left.nodeId !== nodeId ? left : null;
}
