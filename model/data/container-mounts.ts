/** The mounts of a task, each with the container that has it. */
import { cleanPath } from "../../contract/bind-mount.ts";
import type { Mount, Task } from "../../proto/generated.ts";
import { containersOf, extrasOf } from "../containers.ts";

/** A mount with the name of its container, which is empty for the main one. */
export type ContainerMount = Mount & { readonly container: string };

export function mountsOf({ spec }: Task): readonly ContainerMount[] {
  const [main] = containersOf(spec);
  return [{ name: "", container: main }, ...extrasOf(spec)].flatMap(
    ({ name, container }) => container?.mounts.map((one) => ({ ...one, container: name })) ?? [],
  );
}

/** The mount's entry in `Task.writtenMountTargets`. */
export function writtenTargetOf({ container, target }: ContainerMount): string {
  return container + cleanPath(`/${target}`);
}
