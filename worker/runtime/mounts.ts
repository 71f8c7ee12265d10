import { posix } from "node:path";
import { failedPrecondition, invalid, type SwarmError } from "../../lib/errors.ts";
import { MountType, type Mount, type Task } from "../../proto/generated.ts";
import type { TaskFiles } from "./runtime.ts";

export function invalidMount(reason: string): SwarmError {
  return invalid(`invalid mount: ${reason}`);
}

/** Throws `invalid` for a mount that swarm mode refuses. Its templates must have been expanded. */
export function checkMount({ type, source, target }: Mount): void {
  if (target === "") throw invalidMount("it has no target");
  if (!posix.isAbsolute(target)) throw invalidMount(`target ${target} is not an absolute path`);
  const absolute = posix.isAbsolute(source);
  if (type === MountType.BIND && !absolute)
    throw invalidMount(`source of a bind must be an absolute path, not "${source}"`);
  if (type === MountType.VOLUME && absolute)
    throw invalidMount(`source of a volume must be its name, not the path ${source}`);
  if (type === MountType.TMPFS && source !== "") throw invalidMount("a tmpfs has no source");
}

/**
 * A task's mounts, with cluster volumes replaced by binds of the paths where they are published. Throws
 * `unavailable` while a volume is not published.
 */
export function placeClusterMounts(
  mounts: readonly Mount[],
  { volumes }: Task,
  files: TaskFiles,
): readonly Mount[] {
  return mounts.map((mount) => {
    if (mount.type !== MountType.CLUSTER) return mount;
    const ofSource = volumes.filter(({ source }) => source === mount.source);
    // Another container of the task may have it at another target.
    const given = ofSource.find(({ target }) => target === mount.target) ?? ofSource[0];
    if (!given) throw failedPrecondition(`no volume was assigned for ${mount.source}`);
    return { ...mount, type: MountType.BIND, source: files.volume(given.id), volume: null };
  });
}

/**
 * How often an empty image volume (a named volume in place of an anonymous one) is checked for files. If the node is
 * lost, its last report decides whether the replica has data there, and so waits for the node.
 */
export const EMPTY_VOLUME_PERIOD_MS = 500;
/**
 * The interval once all of a task's image volumes have files. It also limits the reports of a volume whose files come
 * and go.
 */
export const FILLED_VOLUME_PERIOD_MS = 30_000;
