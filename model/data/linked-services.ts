/**
 * Finds "linked" services, which must run on one node: they mount the same data, directly or through others, or their
 * stack is confined to one node.
 */
import { COMPOSE_LABEL, STACK_LABEL } from "../../contract/api/labels.ts";
import type { Service, TaskSpec } from "../../proto/generated.ts";
import { slotCount } from "../scale.ts";
import { bindSourcesOf, parentsOf, storageAt } from "./bind-sources.ts";
import { labelOf } from "../owner.ts";
import { sharesData } from "./shared-data.ts";
import type { VolumeLookup } from "./volume-copies.ts";
import { replicaOf, volumeRuntime } from "./volume-mounts.ts";
import { taskMounts } from "../workload.ts";

/** Larger groups are truncated. The remaining services are still placed by the volumes that they mount themselves. */
const LINKED_MAX = 100;

export function hasOneTask(service: Service): boolean {
  return slotCount(service) === 1;
}

/**
 * Whether all the service's tasks run on one node: it has one replica, or its replicas share data. Only such a service
 * can be linked.
 */
export function hasOneNode(service: Service, lookup: VolumeLookup): boolean {
  return hasOneTask(service) || (slotCount(service) > 1 && sharesData(service, lookup));
}

/** A quick test: a task for which it is false has no linked services. */
export function mayBeLinked(spec: TaskSpec | null): boolean {
  return taskMounts(spec).length > 0 || Boolean(spec?.placement?.affinities.length);
}

/**
 * The service's stack, if that is confined to one node, which Compose mode expresses as an affinity to the stack.
 * Otherwise empty.
 */
export function machineGroupOf({ spec }: Service): string {
  const stack = labelOf(spec, STACK_LABEL);
  const isNear = spec?.task?.placement?.affinities.some(
    ({ serviceLabel, apart }) => !apart && serviceLabel === `${STACK_LABEL}=${stack}`,
  );
  return isNear && labelOf(spec, COMPOSE_LABEL) === "true" ? stack : "";
}

/** The services that mount a local volume of `service`, or a directory in which one of the two keeps data, or a part of that. */
function* neighboursOf(service: Service, lookup: VolumeLookup): Iterable<Service> {
  const task = replicaOf(service, 1);
  const { volumes, directories } = storageAt(task, lookup);
  for (const name of volumes)
    if (!name.includes("{{")) yield* lookup.mounting({ runtime: volumeRuntime(task.spec), name });
  const keepsDataIn = (other: Service, path: string): boolean =>
    storageAt(replicaOf(other, 1), lookup).directories.includes(path);
  for (const path of directories) {
    yield* lookup.binding(path);
    yield* lookup.bindingBelow(path);
  }
  for (const path of bindSourcesOf(service).flatMap((one) => [one, ...parentsOf(one)]))
    for (const other of lookup.binding(path)) if (keepsDataIn(other, path)) yield other;
}

/** The other single-node services that are linked to `service`, direct links first. */
export function linkedServices(service: Service, lookup: VolumeLookup): readonly Service[] {
  if (!hasOneNode(service, lookup)) return [];
  const found = new Map([[service.id, service]]);
  for (const other of lookup.machineGroup(machineGroupOf(service)))
    if (found.size < LINKED_MAX && hasOneNode(other, lookup)) found.set(other.id, other);
  // The loop also visits the services that it adds.
  for (const member of found.values())
    for (const other of neighboursOf(member, lookup))
      if (found.size < LINKED_MAX && !found.has(other.id) && hasOneNode(other, lookup))
        found.set(other.id, other);
  found.delete(service.id);
  return [...found.values()];
}
