/** Adapts stored services to the rules that recognize database servers, which take the Docker API's types. */
import { SIDECARS, SIDECARS_LABEL } from "../../contract/api/extra-containers.ts";
import { DEPENDS_LABEL, SCHEDULE_LABEL, STOPPED_LABEL } from "../../contract/api/labels.ts";
import type * as Docker from "../../contract/api/service-types.ts";
import { serverFilesOf, type ServerFiles } from "../../contract/database-files.ts";
import { databaseFilesOf } from "../../contract/database.ts";
import { AUTOSCALE } from "../../contract/options/autoscale.ts";
import { DEPENDENCIES } from "../../contract/options/values.ts";
import { sharesWith } from "../../contract/second-server.ts";
import { make } from "../../proto/codec.ts";
import type {
  Annotations,
  ContainerSpec,
  Node,
  Service,
  ServiceSpec,
  Task,
  TaskSpec,
} from "../../proto/generated.ts";
import { containersOf } from "../containers.ts";
import { nameOf } from "../owner.ts";
import { taskScope } from "../task-scope.ts";
import { expandName, type TemplateScope } from "../template.ts";
import { isJob } from "../workload.ts";
import { isPerNode, nodeScopeOf } from "./volume-mounts.ts";

type MaybeAnnotations = Annotations | null | undefined;

function templateOf({ image, command, args, env, mounts }: ContainerSpec): Docker.TaskTemplate {
  const Mounts = mounts.map(({ source, target, readOnly, volume }) => ({
    Source: source,
    Target: target,
    ReadOnly: readOnly,
    VolumeOptions: {
      Subpath: volume?.subpath ?? "",
      DriverConfig: { Name: volume?.driver?.name ?? "", Options: volume?.driver?.options ?? {} },
    },
  }));
  return { ContainerSpec: { Image: image, Command: command, Args: args, Env: env, Mounts } };
}

/** Converts the part of `spec` that the database rules read. Init steps are passed as sidecars. */
export function serverSpecOf(spec: ServiceSpec): Docker.ServiceSpec {
  const [main, ...extras] = containersOf(spec.task).map(templateOf);
  const { constraints = [], maxReplicas = 0 } = spec.task?.placement ?? {};
  const Replicas = spec.mode === "replicated" ? spec.replicated.replicas : 1;
  const Mode = spec.mode === "global" ? { Global: {} } : { Replicated: { Replicas } };
  return {
    Name: nameOf({ spec }),
    Labels: {
      ...spec.annotations?.labels,
      [STOPPED_LABEL]: String(spec.stopped),
      [DEPENDS_LABEL]: DEPENDENCIES.format([...spec.dependsOn]),
      [SCHEDULE_LABEL]: spec.schedule?.cron ?? "",
      [SIDECARS_LABEL]: SIDECARS.format(extras.map((TaskTemplate) => ({ TaskTemplate }))),
      "skep.autoscale": spec.autoscale ? AUTOSCALE.format(spec.autoscale) : "",
    },
    Mode: isJob(spec) ? { GlobalJob: {} } : Mode,
    TaskTemplate: { ...main, Placement: { Constraints: constraints, MaxReplicas: maxReplicas } },
  };
}

const hasMounts = (spec: TaskSpec | null | undefined): boolean =>
  containersOf(spec).some(({ mounts }) => mounts.length > 0);

/** The database servers among the service's containers, with their data locations. See {@link serverFilesOf}. */
export function databasesOf({ spec }: Pick<Service, "spec">): readonly ServerFiles[] {
  return spec && hasMounts(spec.task) ? serverFilesOf(serverSpecOf(spec)) : [];
}

/** Like {@link databasesOf}, from a task's own spec, since its service may have changed or been removed. */
export function databasesOfTask({
  spec: task,
  serviceAnnotations: annotations,
}: Task): readonly ServerFiles[] {
  return hasMounts(task) ? databasesOf({ spec: make("ServiceSpec", { annotations, task }) }) : [];
}

/** Whether a container is the server of a known database, on storage with one name for all replicas. */
export function servesDatabase({ spec }: Pick<Service, "spec">): boolean {
  return spec !== null && databaseFilesOf(serverSpecOf(spec)).length > 0;
}

const NO_FILES: readonly ServerFiles[] = [];
const OWN_FILES = /\{\{[^{}]*\.Task\.(?:ID|Name)\b/;

/**
 * Leaves out the sources whose template gives each task different files, and the groups of cluster volumes, which may
 * give each task a different volume.
 */
function lastingFiles(files: readonly ServerFiles[]): readonly ServerFiles[] {
  return files.filter(({ source, key }) => !source.startsWith("group:") && !OWN_FILES.test(key));
}

const filesBySpec = new WeakMap<TaskSpec, readonly ServerFiles[]>();

/** The files of the task's database servers that another task could use too. Their templates are not expanded. */
export function serverFilesIn(task: TaskSpec | null | undefined): readonly ServerFiles[] {
  if (!task) return NO_FILES;
  return filesBySpec.getOrInsertComputed(task, () =>
    hasMounts(task) ? lastingFiles(databasesOf({ spec: make("ServiceSpec", { task }) })) : NO_FILES,
  );
}

/** Whether a template is among what names these files. */
function isTemplated({ directory: { source, device, path } }: ServerFiles): boolean {
  return `${source}${device}${path}`.includes("{{");
}

/** The container with the templates expanded that decide where its data is. A node expands none in a command. */
function expanded(container: ContainerSpec, scope: TemplateScope): ContainerSpec {
  const expand = (text: string): string => expandName(text, scope) ?? text;
  const mounts = container.mounts.map(({ source, volume, ...mount }) => {
    const entries = Object.entries(volume?.driver?.options ?? {});
    const options = Object.fromEntries(entries.map(([name, value]) => [name, expand(value)]));
    const driver = volume?.driver ? { ...volume.driver, options } : null;
    return { ...mount, source: expand(source), volume: volume && { ...volume, driver } };
  });
  return { ...container, mounts, env: container.env.map(expand) };
}

/** {@link serverFilesIn} for the task and node of `scope`. Two servers on one node have equal keys if they name the same files. */
export function serverFilesAt(task: TaskSpec | null, scope: TemplateScope): readonly ServerFiles[] {
  if (!serverFilesIn(task).some(isTemplated)) return serverFilesIn(task);
  return containersOf(task).flatMap((container) => {
    const filesOf = (one: ContainerSpec): readonly ServerFiles[] =>
      serverFilesOf({ TaskTemplate: templateOf(one) });
    const [unexpanded] = lastingFiles(filesOf(container));
    if (!unexpanded) return [];
    return filesOf(expanded(container, scope)).map((one) => ({
      ...one,
      source: unexpanded.source,
    }));
  });
}

const filesOnAnyNode = new WeakMap<Task, readonly ServerFiles[]>();

/** The files that the task's database servers have on that node. Templates are expanded for each node only if it matters. */
export function serverFilesOn(task: Task, node: Node | undefined): readonly ServerFiles[] {
  const files = serverFilesIn(task.spec);
  if (!files.some(isTemplated)) return files;
  const scope = nodeScopeOf(node, { nodeId: task.nodeId, hostname: "" });
  const expand = (): readonly ServerFiles[] =>
    serverFilesAt(task.spec, taskScope({ ...task, nodeId: scope.nodeId }, scope));
  const dependsOnNode = task.slot === 0 || files.some(({ key }) => isPerNode(key));
  return dependsOnNode ? expand() : filesOnAnyNode.getOrInsertComputed(task, expand);
}

/** Whether a label of either service lets both run servers on the same files. */
export function mayShareFiles(a: MaybeAnnotations, b: MaybeAnnotations): boolean {
  const allows = (one: MaybeAnnotations, other: MaybeAnnotations): boolean =>
    sharesWith({ Labels: one?.labels ?? {} }, other?.name);
  return allows(a, b) || allows(b, a);
}

/** The task's files that only one server may use at a time: all of {@link serverFilesIn}, unless the service's label allows more. */
export function oneServerFiles(
  task: Pick<Task, "spec">,
  spec: Pick<ServiceSpec, "annotations"> | null | undefined,
): readonly ServerFiles[] {
  const files = serverFilesIn(task.spec);
  if (files.length === 0) return files;
  return mayShareFiles(spec?.annotations, spec?.annotations) ? NO_FILES : files;
}
