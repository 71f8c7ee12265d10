import type { QuotaChange, QuotaResource } from "../../contract/api/quotas.ts";
import type { ReplicaWait as ReplicaWaitJson } from "../../contract/api/service-types.ts";
import type * as Skep from "../../contract/api/skep-types.ts";
import type {
  ExplainTaskResponse,
  NodeShare,
  PlanServiceResponse,
  ReplicaFate,
  ReplicaWait,
  WhatIfResponse,
} from "../../proto/generated.ts";
import { some } from "./common.ts";
import { TASK_STATES } from "./task-states.ts";

export function waitJson(wait: ReplicaWait): ReplicaWaitJson {
  return {
    TaskID: wait.taskId,
    Slot: wait.slot,
    Cause: wait.cause,
    NodeID: wait.nodeId,
    Hostname: wait.hostname,
    Volumes: wait.volumes,
    Directories: wait.directories,
    Reason: wait.reason,
    Next: wait.next,
    Alternatives: wait.alternatives,
  };
}

function fateJson(fate: ReplicaFate): Skep.ReplicaFate {
  return {
    Slot: fate.slot,
    Data: fate.data,
    Directories: fate.directories,
    Stops: fate.stops,
    Waits: fate.waits,
    IsMovable: fate.isMovable,
    MayWait: fate.mayWait,
  };
}

export function verdictsJson(answer: ExplainTaskResponse): Skep.TaskVerdicts {
  return {
    TaskID: answer.taskId,
    NodeID: answer.nodeId,
    State: TASK_STATES.word(answer.state),
    Message: answer.message,
    Err: answer.err,
    WaitsFor: some(answer.waitsFor),
    Wait: answer.wait ? waitJson(answer.wait) : undefined,
    SmallestChange: answer.smallestChange,
    PortTroubles: answer.portTroubles,
    Nodes: answer.nodes.map((node): Skep.NodeVerdict => ({
      NodeID: node.nodeId,
      Hostname: node.hostname,
      ServiceTasks: node.serviceTasks,
      Tasks: node.tasks,
      LastChoice: some(node.lastChoice),
      Lacks: node.lacks.map((lack) => ({
        Filter: lack.filter,
        What: lack.what,
        Needed: lack.needed,
        Available: lack.available,
        Change: lack.change,
      })),
    })),
  };
}

function shareJson({ nodeId, hostname, tasks }: NodeShare): Skep.ServicePlan["Placements"][number] {
  return { NodeID: nodeId, Hostname: hostname, Tasks: tasks };
}

export function planJson(answer: PlanServiceResponse): Skep.ServicePlan {
  return {
    Placements: answer.placements.map(shareJson),
    Kept: answer.kept,
    Replaced: answer.replaced,
    Removed: answer.removed,
    Waiting: answer.waiting,
    Explanation: answer.explanation,
    Quota: some(
      answer.quota.map((one): QuotaChange => ({
        Team: one.team,
        Resource: one.resource as QuotaResource,
        Limit: one.limit,
        Used: one.used,
        Added: one.added,
      })),
    ),
    Preempted: answer.preempted || undefined,
    WithoutData: some(answer.withoutData),
    Replacement: some(answer.replacement),
  };
}

export function whatIfJson(answer: WhatIfResponse): Skep.NodeLoss {
  return {
    KeepsQuorum: answer.keepsQuorum,
    Services: answer.services.map((service): Skep.NodeLoss["Services"][number] => ({
      ServiceID: service.serviceId,
      Name: service.name,
      Untouched: service.untouched,
      Moved: service.moved,
      Lost: service.lost,
      Preempted: service.preempted || undefined,
      Explanation: service.explanation,
      Volumes: some(service.volumes),
      BelowMinimum: some(service.belowMinimum),
      KeepsMinimum: some(service.keepsMinimum),
      Replicas: some(service.replicas.map(fateJson)),
      NeedsEviction: some(service.needsEviction),
    })),
  };
}
