/** The data that the replicas of a service have in common. In Compose they see the same files, so in Compose mode they run on one node. */
import { COMPOSE_LABEL } from "../../contract/api/labels.ts";
import {
  PlacementStrategy,
  PublishMode,
  type EndpointSpec,
  type ReplicaDirectory,
  type Service,
  type Task,
} from "../../proto/generated.ts";
import { nameOf } from "../owner.ts";
import { storageAt } from "./bind-sources.ts";
import { isOutdated } from "./copy-state.ts";
import { isSharedCopy, storageOf } from "./task-storage.ts";
import { replicaOfTask, type VolumeLookup } from "./volume-copies.ts";
import { replicaOf, volumeRuntime } from "./volume-mounts.ts";

const NONE: readonly string[] = [];

/** Whether the user has asked for replicas on several nodes. */
export function asksToSpread(
  { spec, serviceAnnotations }: Task,
  endpoint: EndpointSpec | null | undefined,
): boolean {
  const { maxReplicas = 0, preferences = [], scheduler = "" } = spec?.placement ?? {};
  if (maxReplicas > 0 || preferences.length > 0 || scheduler !== "") return true;
  if (spec?.placement?.strategy === PlacementStrategy.SPREAD) return true;
  if (spec?.networks.some(({ nodeNetwork }) => nodeNetwork === "host")) return true;
  const isOwn = (label: string): boolean =>
    Object.entries(serviceAnnotations?.labels ?? {}).some(
      ([key, value]) => label === key || label === `${key}=${value}`,
    );
  if (spec?.placement?.affinities.some(({ apart, serviceLabel }) => apart && isOwn(serviceLabel)))
    return true;
  return (endpoint?.ports ?? []).some(
    ({ publishMode, publishedPort }) => publishMode === PublishMode.HOST && publishedPort !== 0,
  );
}

/** The volumes and directories that have the same name in every replica of a Compose-mode service, judged by the spec alone. */
export function commonSourcesOf({ serviceAnnotations, slot, spec }: Task): readonly string[] {
  if (slot === 0 || serviceAnnotations?.labels[COMPOSE_LABEL] !== "true") return NONE;
  const { volumes, directories } = storageOf(spec);
  return [...volumes, ...directories].filter((source) => !source.includes("{{"));
}

/** A quick test: if it is false, {@link sharingOf} finds nothing for the task. */
export function mayShareData(task: Task): boolean {
  return commonSourcesOf(task).length > 0 && !asksToSpread(task, task.endpoint?.spec);
}

/**
 * The {@link commonSourcesOf} that should keep the task on one node with the other replicas: those that are not on a
 * file server. A read-only volume counts too, since it was filled on one node only.
 */
function intendedSourcesOf(
  task: Task,
  lookup: VolumeLookup,
  endpoint = task.endpoint?.spec,
): readonly string[] {
  const common = commonSourcesOf(task);
  if (common.length === 0 || asksToSpread(task, endpoint)) return NONE;
  const { volumes, directories } = storageAt(task, lookup);
  const isRemote = (name: string): boolean =>
    lookup
      .copies({ runtime: volumeRuntime(task.spec), name })
      .some((copy) => isSharedCopy(copy, task.spec));
  return common.filter(
    (source) => directories.includes(source) || (volumes.includes(source) && !isRemote(source)),
  );
}

/** {@link intendedSourcesOf} for the service's replicas, regardless of their current number. */
export function intendedDataOf(service: Service, lookup: VolumeLookup): readonly string[] {
  const { spec } = service;
  if (spec?.mode !== "replicated" && spec?.mode !== "replicatedJob") return NONE;
  if (spec.annotations?.labels[COMPOSE_LABEL] !== "true") return NONE;
  return intendedSourcesOf(replicaOf(service, 1), lookup, spec.endpoint);
}

type ReplicaCopy = Pick<ReplicaDirectory, "slot" | "nodeId">;

/**
 * The nodes on which the service's replicas, including scaled-away ones, have separate copies of `sources`. Empty if
 * they share one copy of each.
 */
function separateCopiesIn(
  sources: readonly string[],
  task: Task,
  lookup: VolumeLookup,
): readonly ReplicaCopy[] {
  const { service } = replicaOfTask(task);
  const isOwn = (one: { readonly service: string }): boolean => one.service === service;
  return sources.flatMap((name): readonly ReplicaCopy[] => {
    if (name.startsWith("/")) return lookup.directory(name)?.replicas.filter(isOwn) ?? [];
    const all = lookup.copies({ runtime: volumeRuntime(task.spec), name });
    const used = (all.length > 1 ? all : [])
      .filter((copy) => !isOutdated(copy))
      .map(({ nodeId, claims }) =>
        claims.filter((one) => isOwn(one) && one.slot > 0).map((one) => ({ ...one, nodeId })),
      );
    // Ignore a copy that some replica has left: replicas that share one move one at a time, which is not a lasting split.
    const kept = used.filter(
      (claims) => claims.length > 0 && !claims.some(({ hasLeft }) => hasLeft),
    );
    return kept.length > 1 ? used.flat().filter(({ hasLeft }) => !hasLeft) : [];
  });
}

/**
 * The separate copies of replicas that should share one, but were spread earlier. Only a user may merge them, since the
 * program may allow only one writer.
 */
export function separateCopiesOf(service: Service, lookup: VolumeLookup): readonly ReplicaCopy[] {
  const sources = intendedDataOf(service, lookup);
  return sources.length > 0 ? separateCopiesIn(sources, replicaOf(service, 1), lookup) : [];
}

export interface Sharing {
  /** The volumes and directories that keep the task on one node with the other replicas. */
  readonly sources: readonly string[];
  /** See {@link separateCopiesOf}. If there are any, there are no `sources`. */
  readonly separate: readonly ReplicaCopy[];
}

export function sharingOf(task: Task, lookup: VolumeLookup): Sharing {
  const sources = intendedSourcesOf(task, lookup);
  const separate = separateCopiesIn(sources, task, lookup);
  return { sources: separate.length > 0 ? NONE : sources, separate };
}

/** The volumes and directories that keep the service's replicas on one node. */
export function sharedDataOf(service: Service, lookup: VolumeLookup): readonly string[] {
  const sources = intendedDataOf(service, lookup);
  if (sources.length === 0) return NONE;
  return separateCopiesIn(sources, replicaOf(service, 1), lookup).length > 0 ? NONE : sources;
}

export function sharesData(service: Service, lookup: VolumeLookup): boolean {
  return sharedDataOf(service, lookup).length > 0;
}

/** Whether the task mounts one of these volumes or directories. */
export function mountsAny({ spec }: Task, sources: readonly string[]): boolean {
  const { volumes, directories } = storageOf(spec);
  return sources.some((source) => volumes.includes(source) || directories.includes(source));
}

/** Where the service's replicas have the directories that they are meant to share, if that is on several nodes. */
export function dividedDirectoriesOf(
  service: Service,
  lookup: VolumeLookup,
): readonly ReplicaDirectory[] {
  return intendedDataOf(service, lookup)
    .flatMap((path) => lookup.directory(path)?.replicas ?? [])
    .filter((one) => one.service === nameOf(service));
}
