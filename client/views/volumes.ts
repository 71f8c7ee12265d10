/** Services whose data is on one node: those that may leave it, and those that have. */
import type { Mount, ServiceSpec } from "../../contract/api/service-types.ts";
import type { Task } from "../../contract/api/types.ts";
import { mayHoldData } from "../../contract/bind-mount.ts";
import {
  LEFT_DIRECTORIES_LABEL,
  LEFT_VOLUMES_LABEL,
  VOLUME_POLICY_LABEL,
} from "../../contract/api/labels.ts";
import { boundDirectory, isLocalVolumeMount } from "../../contract/local-volume.ts";
import { containerSpecs } from "./containers.ts";
import { isWanted } from "./swarm.ts";

/** The label that keeps each replica with its volumes. */
export const STICKY = { key: "skep.volume", value: "sticky" } as const;

/** A constraint that names a node. A label of nodes counts too: it is the usual way to do that. */
const NAMES_NODE = /^\s*node\.(?:id|hostname|labels\.[^=!\s]+)\s*==/i;

/** Whether the swarm whose spec has these labels makes every replica wait for the node with its local volumes. */
export function waitsForVolumes(
  labels: Readonly<Record<string, string>> | null | undefined,
): boolean {
  return labels?.[VOLUME_POLICY_LABEL] === "wait";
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

/** The local volumes that the service leaves behind when a node is lost; none if it is pinned to its nodes. */
export function unpinnedVolumes(spec: ServiceSpec): readonly string[] {
  const { Labels, Mode, TaskTemplate } = spec;
  if (Mode?.Global || Mode?.GlobalJob || Labels?.[STICKY.key] === STICKY.value) return [];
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

/** The sources of the task's bind mounts that may have data. */
export function dataDirectories({ Spec }: Task): readonly string[] {
  return containerSpecs({ TaskTemplate: Spec })
    .flatMap(({ Mounts = [] }) => Mounts)
    .filter(({ Type = "bind", ReadOnly }) => Type === "bind" && !ReadOnly)
    .flatMap(({ Source = "", Target = "" }) => (mayHoldData(Source, Target) ? Source : []));
}

/** The warning for a task that has left its directories; empty if it has not. */
export function leftDirectoriesText(task: Task): string {
  const nodes = directoriesLeftOn(task).join(", ");
  return (
    nodes &&
    `its earlier data is in the bind mount ${dataDirectories(task).join(", ")} on node ${nodes}`
  );
}
