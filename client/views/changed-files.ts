/** The writable copies of a project's files that tasks have changed. Only their nodes have the changes. */
import { CHANGED_FILES_LABEL } from "../../contract/api/labels.ts";
import type { ServiceSpec } from "../../contract/api/service-types.ts";
import type { Task } from "../../contract/api/types.ts";
import { TARGETS } from "../../contract/options/files.ts";
import { containerSpecs } from "./containers.ts";

/** Where a node keeps such copies, below its state directory. */
export const WRITABLE_FILES_DIR = "runtime/writable-files";

export interface ChangedFile {
  readonly target: string;
  readonly nodeId: string;
}

/** What a node's copy at `target` is made from; empty if `spec` has no secret there. */
export function originOf(spec: Pick<ServiceSpec, "TaskTemplate">, target: string): string {
  const secrets = containerSpecs(spec).flatMap(({ Secrets = [] }) => Secrets);
  return secrets.find((one) => one.File?.Name === target)?.SecretName ?? "";
}

/** The changed copies of the files that `spec` has now, also those that only ended tasks have reported. */
export function changedFiles(spec: ServiceSpec, tasks: readonly Task[]): readonly ChangedFile[] {
  const found = new Map<string, ChangedFile>();
  for (const { Labels, NodeID: nodeId = "", Spec } of tasks)
    for (const target of TARGETS.parse(Labels?.[CHANGED_FILES_LABEL] ?? "[]")) {
      const origin = originOf({ ...spec, TaskTemplate: Spec }, target);
      if (origin !== "" && origin === originOf(spec, target))
        found.set(`${nodeId} ${target}`, { target, nodeId });
    }
  return [...found.values()];
}
