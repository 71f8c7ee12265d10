import {
  MountType,
  type ContainerSpec,
  type Mount,
  type ProcessSpec,
  type ServiceSpec,
  type Task,
  type TaskSpec,
  type ExtraContainer,
} from "../proto/generated.ts";
import { extrasOf, type MaybeSpec, taskExtrasOf } from "./containers.ts";

/** What a task runs: a container or a plain process. */
export type Workload = ContainerSpec | ProcessSpec;

const NONE: readonly never[] = [];

/** The container or process of a task; null for attachments and for generic runtimes, which plugins implement. */
export function workloadOf(spec: MaybeSpec): Workload | null {
  if (spec?.runtime === "container") return spec.container;
  return spec?.runtime === "process" ? spec.process : null;
}

type ListField = "mounts" | "secrets" | "configs" | "env" | "devices";
type Entries<K extends ListField> = readonly Workload[K][number][];

function joined<K extends ListField>(
  spec: MaybeSpec,
  field: K,
  extras: readonly ExtraContainer[],
): Entries<K> {
  const own: Entries<K> = workloadOf(spec)?.[field] ?? NONE;
  if (extras.length === 0) return own;
  return [...own, ...extras.flatMap(({ container }): Entries<K> => container?.[field] ?? NONE)];
}

/** The entries of a list in the process or in all containers, the main one first. */
export function allOf<K extends ListField>(spec: MaybeSpec, field: K): Entries<K> {
  return joined(spec, field, extrasOf(spec));
}

/**
 * What each task mounts. An init step that runs only once for the whole service is left out: it has a task of its own.
 */
export function taskMounts(spec: MaybeSpec): readonly Mount[] {
  return joined(spec, "mounts", taskExtrasOf(spec));
}

/** Whether the service's tasks run to completion. */
export function isJob(spec: ServiceSpec | null): boolean {
  return spec?.mode === "replicatedJob" || spec?.mode === "globalJob";
}

/** The name of the runtime in filters: `container`, `process`, `attachment` or a generic kind. */
export function runtimeName(spec: MaybeSpec): string {
  return spec?.runtime === "generic"
    ? spec.generic.kind.toLowerCase()
    : (spec?.runtime ?? "container");
}

/** Same as `items.map(idOf)`, but without a new array if there are no items. */
function ids<T>(items: readonly T[] | undefined, idOf: (item: T) => string): readonly string[] {
  return items && items.length > 0 ? items.map(idOf) : NONE;
}

export function secretIds(spec: MaybeSpec): readonly string[] {
  return ids(allOf(spec, "secrets"), (reference) => reference.secretId);
}

export function configIds(spec: MaybeSpec): readonly string[] {
  return ids(allOf(spec, "configs"), (reference) => reference.configId);
}

export function networkIds(spec: MaybeSpec): readonly string[] {
  return ids(spec?.networks, (network) => network.target);
}

const isCluster = ({ type }: Mount): boolean => type === MountType.CLUSTER;

/** The mounts of a task that each need a cluster volume (CSI). Containers that name the same source share its volume. */
export function clusterMounts({ spec }: Task): readonly Mount[] {
  if (!taskMounts(spec).some(isCluster)) return NONE;
  let mounts = workloadOf(spec)?.mounts.filter(isCluster) ?? [];
  for (const { container } of taskExtrasOf(spec)) {
    const own = container?.mounts.filter(isCluster) ?? [];
    const known = new Set(mounts.map(({ source }) => source));
    const written = new Set(own.filter(({ readOnly }) => !readOnly).map(({ source }) => source));
    mounts = [
      ...mounts.map((one) => (written.has(one.source) ? { ...one, readOnly: false } : one)),
      ...own.filter(({ source }) => !known.has(source)),
    ];
  }
  return mounts;
}

/** The registry credentials for pulling the image; empty for none. */
export function registryAuthOf(spec: MaybeSpec): string {
  return spec?.runtime === "container" ? spec.container.registryAuth : "";
}

/** `spec` with other registry credentials. A task without an image has none. */
export function withRegistryAuth<T extends TaskSpec | null>(spec: T, registryAuth: string): T {
  if (spec?.runtime !== "container" || spec.container.registryAuth === registryAuth) return spec;
  return { ...spec, container: { ...spec.container, registryAuth } };
}
