import { isDockersTmpfsOption } from "../contract/api/tmpfs.ts";
import { MountType, type Mount } from "../proto/generated.ts";

/** The additional options of a tmpfs, in the format of `mount -o`. */
export function tmpfsOptionsOf({ tmpfs }: Mount): readonly string[] {
  return (tmpfs?.options ?? []).map(({ words }) => words.join("="));
}

/** Whether the mount is a tmpfs with options, such as an owner, that an engine does not accept among `Mounts`. */
export function isCustomTmpfs(mount: Mount): boolean {
  return mount.type === MountType.TMPFS && !tmpfsOptionsOf(mount).every(isDockersTmpfsOption);
}
