/** Adapts stored services to the rules that recognize database servers, which take the Docker API's types. */
import { SIDECARS, SIDECARS_LABEL } from "../../contract/api/extra-containers.ts";
import { DEPENDS_LABEL, SCHEDULE_LABEL, STOPPED_LABEL } from "../../contract/api/labels.ts";
import type * as Docker from "../../contract/api/service-types.ts";
import { serverFilesOf, type ServerFiles } from "../../contract/database-files.ts";
import { commonFilesOf, databaseFilesOf } from "../../contract/database.ts";
import { AUTOSCALE } from "../../contract/options/autoscale.ts";
import { DEPENDENCIES } from "../../contract/options/values.ts";
import { sharesWith } from "../../contract/second-server.ts";
import { make } from "../../proto/codec.ts";
import type { ContainerSpec, Service, ServiceSpec, Task, TaskSpec } from "../../proto/generated.ts";
import { containersOf } from "../containers.ts";
import { nameOf } from "../owner.ts";
import { isJob } from "../workload.ts";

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

type CommonFiles = ReturnType<typeof commonFilesOf>;

const NO_FILES: CommonFiles = [];
const commonFiles = new WeakMap<TaskSpec, CommonFiles>();

/** The files of the task's database servers that have the same name in the other replicas of its service. */
export function commonDatabaseFiles({ spec: task }: Pick<Task, "spec">): CommonFiles {
  if (!task) return NO_FILES;
  return commonFiles.getOrInsertComputed(task, () =>
    hasMounts(task)
      ? commonFilesOf(serverSpecOf(make("ServiceSpec", { task }))).filter(
          // Replicas may get different cluster volumes of a group.
          ({ source }) => !source.startsWith("group:"),
        )
      : NO_FILES,
  );
}

/** The {@link commonDatabaseFiles} that only one replica may use at a time: all, unless the service's label allows more. */
export function oneServerFiles(
  task: Task,
  spec: Pick<ServiceSpec, "annotations"> | null | undefined,
): CommonFiles {
  const files = commonDatabaseFiles(task);
  if (files.length === 0) return files;
  const { name, labels: Labels = {} } = spec?.annotations ?? {};
  return sharesWith({ Labels }, name) ? NO_FILES : files;
}
