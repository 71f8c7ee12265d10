import { invalid } from "../../../lib/errors.ts";
import {
  MountType,
  type ContainerSpec,
  type Mount,
  type TaskSpec,
} from "../../../proto/generated.ts";
import { containersOf } from "../../../model/containers.ts";
import { allOf } from "../../../model/workload.ts";

/** Drivers that keep the output on the node for `service logs`, as the process runtime does. */
const LOCAL_LOG_DRIVERS = ["", "json-file", "local"];

function ofMount(
  { type, target, volume, bind, tmpfs }: Mount,
  isProcess: boolean,
): readonly string[] {
  // The engine rejects options of another mount type itself, but never sees those of a cluster volume.
  const isUnchecked = isProcess || type === MountType.CLUSTER;
  const hasVolumeOptions =
    Boolean(volume?.subpath) || Object.keys(volume?.driver?.options ?? {}).length > 0;
  const hasTmpfsOptions = Boolean(tmpfs?.sizeBytes || tmpfs?.mode || tmpfs?.options.length);
  return [
    isUnchecked &&
      type !== MountType.VOLUME &&
      hasVolumeOptions &&
      `mount ${target} is not a local volume and cannot have a subpath or driver options: remove its VolumeOptions`,
    isUnchecked &&
      type !== MountType.TMPFS &&
      hasTmpfsOptions &&
      `mount ${target} is not a tmpfs: remove its TmpfsOptions`,
    isProcess &&
      bind?.readOnlyForceRecursive &&
      `a process cannot have the mounts below ${target} read-only: replace ReadOnlyForceRecursive by NonRecursive, which hides them`,
  ].filter((refusal) => typeof refusal === "string");
}

function ofContainer({ privileged, privileges, capabilityDrop }: ContainerSpec): readonly string[] {
  return [
    privileged &&
      capabilityDrop.length > 0 &&
      "a privileged container keeps all capabilities: remove privileged, or CapabilityDrop (cap_drop)",
    // Older engines ignore the profile.
    privileged &&
      privileges?.seccomp?.mode === "custom" &&
      "a privileged container cannot be held to a seccomp profile: remove one of them",
  ].filter((refusal) => typeof refusal === "string");
}

function refusalsOf(task: TaskSpec | null): readonly string[] {
  if (task?.runtime === "container")
    return [
      ...allOf(task, "mounts").flatMap((mount) => ofMount(mount, false)),
      ...containersOf(task).flatMap(ofContainer),
    ];
  if (task?.runtime !== "process") return [];
  const { logDriver, resources } = task;
  return [
    ...task.process.mounts.flatMap((mount) => ofMount(mount, true)),
    !LOCAL_LOG_DRIVERS.includes(logDriver?.name ?? "") &&
      `a process cannot have the log driver ${logDriver?.name}: its output is kept on its node. Remove LogDriver (--log-driver)`,
    (resources?.swapBytes?.value ?? 0) > 0 &&
      !resources?.limits?.memoryBytes &&
      "a limit for swap needs a limit for memory: set Limits.MemoryBytes (--limit-memory) as well",
  ].filter((refusal) => typeof refusal === "string");
}

/** Refuses settings that the task's runtime would ignore. Those that the stored spec `before` has may stay. */
export function checkEffects(task: TaskSpec, before: TaskSpec | null): void {
  const stored = new Set(refusalsOf(before));
  const refusal = refusalsOf(task).find((text) => !stored.has(text));
  if (refusal) throw invalid(refusal);
}
