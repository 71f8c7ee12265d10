/** The names of the local volumes that a replica mounts. They may be templates. */
import { make } from "../../proto/codec.ts";
import type { Node, Service, Task, TaskSpec, VolumeName } from "../../proto/generated.ts";
import { storageOf } from "./task-storage.ts";
import { taskScope, type NodeScope } from "../task-scope.ts";
import { expandName } from "../template.ts";
import { fileVolumeNames } from "./file-volumes.ts";

/** The sources of the spec's local volumes, each once, in the order of its mounts. */
export function volumeSources(spec: TaskSpec | null | undefined): readonly string[] {
  return storageOf(spec).volumes;
}

/** Like {@link volumeSources}, plus the volumes that the task's mounted files get once they are changed. */
export function possibleSources(task: Task): readonly string[] {
  const files = fileVolumeNames(task);
  return files.length === 0 ? volumeSources(task.spec) : [...volumeSources(task.spec), ...files];
}

export function isPerSlot(source: string): boolean {
  return source.includes(".Task.");
}

export function isPerNode(source: string): boolean {
  return source.includes(".Node.");
}

/** Whether a template may expand to that name: the text before its first `{{` and after its last `}}` must match. */
export function mayExpandTo(source: string, name: string): boolean {
  const first = source.indexOf("{{");
  if (first < 0) return false;
  const tail = source.slice(source.lastIndexOf("}}") + 2);
  return name.startsWith(source.slice(0, first)) && name.endsWith(tail);
}

export function volumeRuntime(spec: TaskSpec | null | undefined): string {
  return spec?.runtime === "process" ? "process" : "docker";
}

/** The node's fields for templates. `known` is the fallback for a node that was removed. */
export function nodeScopeOf(
  node: Node | undefined,
  known: Pick<NodeScope, "nodeId" | "hostname"> = { nodeId: "", hostname: "" },
): NodeScope {
  const { architecture = "", os = "" } = node?.description?.platform ?? {};
  const nodeId = node?.id ?? known.nodeId;
  return {
    nodeId,
    hostname: node?.description?.hostname || known.hostname || nodeId,
    architecture,
    os,
  };
}

/** The volume that `source` resolves to for the task on that node; none if expansion fails (the task is rejected). */
export function volumeAt(source: string, task: Task, node: NodeScope): VolumeName {
  const runtime = volumeRuntime(task.spec);
  if (!source.includes("{{")) return { runtime, name: source };
  const scope = taskScope({ ...task, nodeId: node.nodeId }, node);
  return { runtime, name: expandName(source, scope) ?? "" };
}

/** The local volumes that the task mounts when it runs on `node`, in the order of its mounts. */
export function volumesOf(task: Task, node: Node): readonly VolumeName[] {
  const scope = nodeScopeOf(node);
  const all = volumeSources(task.spec).map((source) => volumeAt(source, task, scope));
  return [...new Map(all.map((one) => [one.name, one])).values()].filter(({ name }) => name !== "");
}

/** A task as the service would create it in `slot`, with the fields that templates and placement need. */
export function replicaOf(service: Service, slot: number, spec = service.spec): Task {
  return make("Task", {
    serviceId: service.id,
    slot,
    spec: spec?.task ?? null,
    volumeAccess: service.volumeAccess,
    serviceAnnotations: spec?.annotations ?? null,
  });
}
