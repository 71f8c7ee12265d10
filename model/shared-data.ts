/** The data that the replicas of a service have in common. In Compose they see the same files, so in Compose mode they run on one node. */
import { COMPOSE_LABEL } from "../contract/api/labels.ts";
import { PublishMode, type EndpointSpec, type Service, type Task } from "../proto/generated.ts";
import { storageAt } from "./bind-sources.ts";
import { isSharedCopy, storageOf } from "./task-storage.ts";
import { volumeKey, type VolumeLookup } from "./volume-copies.ts";
import { replicaOf, volumeRuntime } from "./volume-mounts.ts";

const NONE: readonly string[] = [];

/** Whether the user has asked for replicas on several nodes. */
function asksToSpread({ spec }: Task, endpoint: EndpointSpec | null | undefined): boolean {
  const { maxReplicas = 0, preferences = [], scheduler = "" } = spec?.placement ?? {};
  if (maxReplicas > 0 || preferences.length > 0 || scheduler !== "") return true;
  return (endpoint?.ports ?? []).some(
    ({ publishMode, publishedPort }) => publishMode === PublishMode.HOST && publishedPort !== 0,
  );
}

/** By its spec alone, the volumes and directories of a replica in Compose mode that have the same name in every replica. */
export function commonSourcesOf({ serviceAnnotations, slot, spec }: Task): readonly string[] {
  if (slot === 0 || serviceAnnotations?.labels[COMPOSE_LABEL] !== "true") return NONE;
  const { volumes, directories } = storageOf(spec);
  return [...volumes, ...directories].filter((source) => !source.includes("{{"));
}

/**
 * The {@link commonSourcesOf} that keep the task on one node with the other replicas: those that no file server has.
 * A read-only volume counts too, since whatever has filled it did so on one node.
 */
export function sharedSourcesOf(
  task: Task,
  lookup: VolumeLookup,
  endpoint = task.endpoint?.spec,
): readonly string[] {
  const common = commonSourcesOf(task);
  if (common.length === 0 || asksToSpread(task, endpoint)) return NONE;
  const { volumes, directories } = storageAt(task, lookup);
  const isRemote = (name: string): boolean =>
    [...lookup.copies(volumeKey({ runtime: volumeRuntime(task.spec), name }))].some((copy) =>
      isSharedCopy(copy, task.spec),
    );
  return common.filter(
    (source) => directories.includes(source) || (volumes.includes(source) && !isRemote(source)),
  );
}

/** The {@link sharedSourcesOf} the service's replicas, however many it has at present. */
export function sharedDataOf(service: Service, lookup: VolumeLookup): readonly string[] {
  const { spec } = service;
  if (spec?.mode !== "replicated" && spec?.mode !== "replicatedJob") return NONE;
  if (spec.annotations?.labels[COMPOSE_LABEL] !== "true") return NONE;
  return sharedSourcesOf(replicaOf(service, 1), lookup, spec.endpoint);
}

export function sharesData(service: Service, lookup: VolumeLookup): boolean {
  return sharedDataOf(service, lookup).length > 0;
}

/** Whether the task mounts one of these volumes or directories. */
export function mountsAny({ spec }: Task, sources: readonly string[]): boolean {
  const { volumes, directories } = storageOf(spec);
  return sources.some((source) => volumes.includes(source) || directories.includes(source));
}
