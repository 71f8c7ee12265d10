/** Services whose data is on one node: those that may leave it, and those that have. */
import type { Mount, ServiceSpec } from "../api/service-types.ts";
import type { SwarmInfo, Task } from "../api/types.ts";
import { writesData } from "../bind-mount.ts";
import {
  AWAITED_NODE_LABEL,
  COMPOSE_LABEL,
  LEFT_DIRECTORIES_LABEL,
  LEFT_VOLUMES_LABEL,
  VOLUME_POLICY_LABEL,
} from "../api/labels.ts";
import { boundDirectory, isLocalVolumeMount } from "../local-volume.ts";
import { isSpread } from "../spread.ts";
import { containerSpecs } from "./containers.ts";
import { isWanted } from "./swarm.ts";

/** The label that keeps each replica with its volumes. */
export const STICKY = { key: "skep.volume", value: "sticky" } as const;

/** The value of that label with which a user accepts a start without the data. */
const START_EMPTY = "start-empty";

/** A constraint that names a node. A label of nodes counts too: it is the usual way to do that. */
const NAMES_NODE = /^\s*node\.(?:id|hostname|labels\.[^=!\s]+)\s*==/i;

/** Whether an admin has set the policy `wait`, which no service can opt out of. */
function isSetToWait({ Cluster }: SwarmInfo): boolean {
  return Cluster?.Spec.Labels?.[VOLUME_POLICY_LABEL] === "wait";
}

/** Whether the swarm makes replicas wait for the node with their local volumes. Only the managers know their default. */
export function waitsForVolumes(swarm: SwarmInfo): boolean {
  return swarm.VolumePolicy === "wait" || isSetToWait(swarm);
}

/**
 * Whether a manager of Skep 0.6.0 can lead, and no admin has set a volume policy. Such a leader lets only services with
 * the `STICKY` label wait for their volumes.
 */
export function mayLackDefaultPolicy(swarm: SwarmInfo): boolean {
  return (
    !waitsForVolumes(swarm) && swarm.Cluster?.Spec.Labels?.[VOLUME_POLICY_LABEL] !== START_EMPTY
  );
}

/** Whether the replicas of the service may each have their own copy of a volume with one name. */
export function hasSeveralCopies(spec: ServiceSpec): boolean {
  const { Mode, Labels } = spec;
  if (Mode?.Global || Mode?.GlobalJob) return true;
  const count = Mode?.Replicated?.Replicas ?? Mode?.ReplicatedJob?.TotalCompletions ?? 1;
  return count > 1 && (Labels?.[COMPOSE_LABEL] !== "true" || isSpread(spec));
}

/** The sources of the service's mounts of local volumes. They may be templates. */
export function localVolumes(spec: ServiceSpec): readonly string[] {
  const isShared = ({ VolumeOptions }: Mount): boolean =>
    spec.Labels?.[STICKY.key] === "shared" &&
    boundDirectory(VolumeOptions?.DriverConfig?.Options ?? {}) !== "";
  const mounts = containerSpecs(spec)
    .flatMap(({ Mounts = [] }) => Mounts)
    .filter((mount) => isLocalVolumeMount(mount) && !isShared(mount));
  return [...new Set(mounts.map(({ Source = "" }) => Source))];
}

/** The local volumes that the service leaves behind under the policy `start-empty`; none if it is pinned to its nodes, or its user has asked for that. */
export function unpinnedVolumes(spec: ServiceSpec): readonly string[] {
  const { Labels, Mode, TaskTemplate } = spec;
  if (Mode?.Global || Mode?.GlobalJob || Labels?.[STICKY.key] === STICKY.value) return [];
  if (Labels?.[STICKY.key] === START_EMPTY) return [];
  if (TaskTemplate.Placement?.Constraints?.some((text) => NAMES_NODE.test(text))) return [];
  return localVolumes(spec);
}

/** The name of the node on which the task's slot has left its volumes; empty if it has not, or the task is history. */
export function volumesLeftOn(task: Task): string {
  return isWanted(task) ? (task.Labels?.[LEFT_VOLUMES_LABEL] ?? "") : "";
}

/** The warning for a task that has left its volumes on the node `left`. */
export function leftVolumesText(left: string): string {
  return `it started with empty volumes; the earlier data is on node ${left}`;
}

/** The other nodes on which the task's slot has written to its bind mounts, the latest last; none if the task is history. */
export function directoriesLeftOn(task: Task): readonly string[] {
  const names = isWanted(task) ? (task.Labels?.[LEFT_DIRECTORIES_LABEL] ?? "") : "";
  return names === "" ? [] : names.split(",");
}

function directoriesIn(spec: ServiceSpec): readonly string[] {
  return containerSpecs(spec)
    .flatMap(({ Mounts = [] }) => Mounts)
    .filter((mount) => (mount.Type ?? "bind") === "bind" && writesData(mount, spec.Labels))
    .map(({ Source = "" }) => Source);
}

/** The sources of the task's bind mounts that may have data. */
export function dataDirectories({ Spec, Labels }: Task): readonly string[] {
  return directoriesIn({ TaskTemplate: Spec, Labels });
}

/** The sources of the service's bind mounts whose data may be on one node only. */
export function localDirectories(spec: ServiceSpec): readonly string[] {
  return spec.Labels?.[STICKY.key] === "shared" ? [] : directoriesIn(spec);
}

/** The ID of the node that a wanted task is on, or that it waits for because of its data; otherwise empty. */
export function dataNodeOf(task: Task): string {
  return isWanted(task) ? task.NodeID || (task.Labels?.[AWAITED_NODE_LABEL] ?? "") : "";
}

/** The warning for a task that has left its directories; empty if it has not. */
export function leftDirectoriesText(task: Task): string {
  const nodes = directoriesLeftOn(task).join(", ");
  return (
    nodes &&
    `its earlier data is in the bind mount ${dataDirectories(task).join(", ")} on node ${nodes}`
  );
}
