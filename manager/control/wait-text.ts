import { conditionText } from "../../contract/node-conditions.ts";
import { refusingConditions } from "../../model/conditions.ts";
import { isAfterPreemption } from "../../model/replacement-phase.ts";
import { hasEnded, isWanted, notReadyReason, stateOf } from "../../model/task-state.ts";
import { PREEMPTION, waitReason } from "../../model/wait-reason.ts";
import { NodeState, TaskState, type Node, type Task } from "../../proto/generated.ts";

/** Texts for the wait reasons that the scheduler's own message does not explain. */
const UNPLACED: Readonly<Record<string, string>> = {
  allocator: "its ports and addresses",
  "external-scheduler": "the external scheduler of its service",
  [PREEMPTION]: "the tasks that it has preempted to stop",
  predecessor: "the task that it replaces to stop, which still has its place",
};

/** Why the orchestrator does not start a prepared task yet. */
function holdOf(task: Task): string {
  const reason = task.origin?.reason ?? "";
  const what: Readonly<Record<string, string>> = {
    dependency: "a service that it depends on",
    "restart-delay": "the delay of its restart policy",
  };
  const text = what[waitReason(task) ?? ""] ?? "the task that it replaces to stop";
  return reason === "" ? text : `${text} (${reason})`;
}

/** What a task waits for, phrased to follow "It waits for"; empty if it does not wait. `node` is the task's node. */
export function waitText(task: Task, node: Node | undefined): string {
  const state = stateOf(task);
  const name = `node ${node?.description?.hostname || task.nodeId}`;
  const [condition] = refusingConditions(node, task.spec);
  const where = condition && `${name}, where ${conditionText(condition.reason, condition.subject)}`;
  if (hasEnded(task))
    return isWanted(task) && task.status?.interruption && where
      ? `${where}. It is replaced when that is repaired, or its grace period is over`
      : "";
  if (state === TaskState.PENDING && isWanted(task) && isAfterPreemption(task))
    return `a node that suits it (${task.origin?.reason})`;
  if (state < TaskState.ASSIGNED)
    return isWanted(task) ? (UNPLACED[waitReason(task) ?? ""] ?? "a node that suits it") : "";
  if (node?.status?.state !== NodeState.READY) return `${name}, which is not ready`;
  if (!isWanted(task)) return where ?? `${name} to stop it`;
  if (notReadyReason(task))
    return `readiness, and gets no new connections until then: ${notReadyReason(task)}`;
  if (state === TaskState.RUNNING) return "";
  if (state === TaskState.READY && task.desiredState === TaskState.READY) return holdOf(task);
  if (where) return where;
  return state < TaskState.READY
    ? `${name} to pull its image and set up its networks and volumes`
    : `${name} to start it, and for its health check if it has one`;
}
