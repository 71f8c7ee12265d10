import { assert } from "../../../lib/assert.ts";
import { confinementOf } from "../../../model/confinement.ts";
import { withCreatablePaths } from "../../../model/data/creatable-paths.ts";
import { DOCKER_TEXTS } from "../../../model/docker-texts.ts";
import { hasAddresses, isAllocated } from "../../../model/endpoint.ts";
import type { VolumeLookup } from "../../../model/data/volume-copies.ts";
import { make } from "../../../proto/codec.ts";
import {
  TaskState,
  type Cluster,
  type Endpoint,
  type EndpointSpec,
  type Service,
  type Task,
  type TaskOrigin,
  type TaskStatus,
} from "../../../proto/generated.ts";
import { isForSpec } from "./update-origin.ts";

/** The place of a task: a slot of its service, or for global services a node (slot 0). */
export interface Place {
  readonly slot: number;
  readonly nodeId: string;
}

export interface TaskSource {
  readonly service: Service;
  /** Provides the default log driver. */
  readonly cluster: Cluster | undefined;
  readonly now: number;
  readonly volumes: VolumeLookup;
}

/** Tasks with the same specification share one endpoint object, which saves memory and encoding. */
const endpoints = new WeakMap<EndpointSpec, Endpoint>();

function endpointOf(spec: EndpointSpec): Endpoint {
  let endpoint = endpoints.get(spec);
  if (!endpoint) endpoints.set(spec, (endpoint = make("Endpoint", { spec })));
  return endpoint;
}

function firstStatus(isReady: boolean, timestampMs: number): TaskStatus {
  return isReady
    ? make("TaskStatus", {
        state: TaskState.PENDING,
        timestampMs,
        message: DOCKER_TEXTS.pendingTask,
      })
    : make("TaskStatus", { state: TaskState.NEW, timestampMs, message: "created" });
}

/**
 * Creates a task of `service` with a copy of its current specification. The task is PENDING if it can be scheduled
 * at once, or NEW if the allocator has yet to give the service its endpoint or the task its addresses. It has no id
 * until it is written: ids are random, and plans are deterministic.
 */
export function newTask(
  { service, cluster, now, volumes }: TaskSource,
  place: Place,
  desiredState: TaskState,
  origin: TaskOrigin | null = null,
): Task {
  const { spec } = service;
  assert(spec?.task, "a service has a task specification");
  const isReady = !hasAddresses(spec) && isAllocated(service);
  return make("Task", {
    spec: spec.task,
    specVersion: service.specVersion,
    serviceId: service.id,
    starts: service.starts,
    slot: place.slot,
    nodeId: place.nodeId,
    volumeAccess: service.volumeAccess,
    confinement: confinementOf(service, cluster),
    serviceAnnotations: withCreatablePaths(
      service,
      place.slot,
      { origin, isForSpec: isForSpec(origin) },
      volumes,
    ),
    status: firstStatus(isReady, now),
    desiredState,
    endpoint: isReady ? service.endpoint : spec.endpoint && endpointOf(spec.endpoint),
    jobIteration: service.jobStatus?.jobIteration ?? null,
    logDriver: spec.task.logDriver ?? cluster?.spec?.taskDefaults?.logDriver ?? null,
    origin,
  });
}
