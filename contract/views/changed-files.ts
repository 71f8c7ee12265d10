/** The mounted files that tasks may write to, and the changes to them that are in no volume. */
import { containersIn } from "../api/extra-containers.ts";
import { fileOwner, writableFiles, type WritableFile } from "../file-volume.ts";
import { CHANGED_FILES_LABEL, WRITABLE_SECRETS_LABEL } from "../api/labels.ts";
import type { ServiceSpec } from "../api/service-types.ts";
import type { Task } from "../api/types.ts";
import { TARGETS } from "../options/files.ts";
import { containerSpecs } from "./containers.ts";

/** Where a node keeps its copies of writable files, below its state directory. */
export const WRITABLE_FILES_DIR = "runtime/writable-files";

export interface MountedFile extends WritableFile {
  readonly container: string;
}

/** The writable secrets of all containers of the service. */
export function writableIn(spec: ServiceSpec): readonly MountedFile[] {
  const owner = fileOwner(spec.Name ?? "", spec.Labels);
  return [...containersIn(spec)].flatMap(([container, { Labels, TaskTemplate }]) => {
    const { Secrets = [], Labels: labels } = TaskTemplate.ContainerSpec ?? {};
    const writable = TARGETS.parse(Labels?.[WRITABLE_SECRETS_LABEL] || "[]");
    const secrets = Secrets.map(({ File, SecretName: name }) => ({
      target: File?.Name ?? "",
      name,
    }));
    return writableFiles(owner, { writable, secrets, labels }).map((file) => ({
      ...file,
      container,
    }));
  });
}

export interface ChangedFile {
  readonly target: string;
  readonly nodeId: string;
}

/** What a node's copy at `target` is made from; empty if `spec` has no secret there. */
export function originOf(spec: Pick<ServiceSpec, "TaskTemplate">, target: string): string {
  const secrets = containerSpecs(spec).flatMap(({ Secrets = [] }) => Secrets);
  return secrets.find((one) => one.File?.Name === target)?.SecretName ?? "";
}

/**
 * The changed copies of the files that `spec` has now, also those that only ended tasks have reported. A node of release 0.6.0
 * makes no volumes of them, and no node does while a task with another version of the file uses the volume.
 */
export function changedFiles(spec: ServiceSpec, tasks: readonly Task[]): readonly ChangedFile[] {
  const found = new Map<string, ChangedFile>();
  // On a node with a running task, ignore the ended ones: an upgrade may since have turned the changed file that they
  // reported into a volume.
  const isRunning = ({ Status }: Task): boolean => Status.State === "running";
  const upToDate = new Set(tasks.filter(isRunning).map(({ NodeID }) => NodeID));
  const telling = tasks.filter((task) => isRunning(task) || !upToDate.has(task.NodeID));
  for (const { Labels, NodeID: nodeId = "", Spec } of telling)
    for (const target of TARGETS.parse(Labels?.[CHANGED_FILES_LABEL] ?? "[]")) {
      const origin = originOf({ ...spec, TaskTemplate: Spec }, target);
      if (origin !== "" && origin === originOf(spec, target))
        found.set(`${nodeId} ${target}`, { target, nodeId });
    }
  return [...found.values()];
}
