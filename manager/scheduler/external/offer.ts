import { isSchedulable } from "../../../model/task-state.ts";
import { make } from "../../../proto/codec.ts";
import type { GenericResource, NodeOffer, PendingTask, Task } from "../../../proto/generated.ts";
import { genericKind, reservationOf } from "../../../model/reservation.ts";
import { runtimeOf } from "../filters/runtime.ts";
import type { NodeInfo } from "../node-info.ts";

/** A task as external schedulers see it, without secrets. */
export function pendingTask(task: Task): PendingTask {
  return make("PendingTask", {
    id: task.id,
    serviceId: task.serviceId,
    serviceName: task.serviceAnnotations?.name ?? "",
    serviceLabels: task.serviceAnnotations?.labels ?? {},
    slot: task.slot,
    nodeId: task.nodeId,
    reservations: reservationOf(task),
    placement: task.spec?.placement ?? null,
    ports: task.endpoint?.spec?.ports ?? [],
    runtime: runtimeOf(task) ?? "",
  });
}

export function nodeOffer(info: NodeInfo): NodeOffer {
  const { node } = info;
  const { description, spec, status } = node;
  return make("NodeOffer", {
    id: node.id,
    hostname: description?.hostname ?? "",
    role: node.role,
    addr: status?.addr ?? "",
    available: isSchedulable(node),
    labels: spec?.annotations?.labels ?? {},
    engineLabels: description?.engine?.labels ?? {},
    platform: description?.platform ?? null,
    runtimes: description?.runtimes ?? [],
    total: description?.resources ?? null,
    free: make("Resources", {
      nanoCpus: info.freeCpu,
      memoryBytes: info.freeMemory,
      generic: freeGeneric(info),
    }),
    services: [...info.serviceCounts()].map(([serviceId, tasks]) => ({ serviceId, tasks })),
  });
}

function freeGeneric(info: NodeInfo): readonly GenericResource[] {
  const offered = info.node.description?.resources?.generic ?? [];
  const kinds = [...new Set(offered.map(genericKind))];
  return kinds.map((kind) => ({
    resource: "discrete",
    discrete: { kind, value: info.freeGeneric(kind) },
  }));
}
