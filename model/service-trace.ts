import type { Span, TracedRequest } from "../lib/tracer.ts";
import {
  TaskState,
  type Annotations,
  type Service,
  type Task,
  type TaskStatus,
} from "../proto/generated.ts";
import { hasEnded, stateOf } from "./task-state.ts";

/**
 * The spans of a trace: how a request for a service leads to running tasks. Each is written by the process that does the
 * work (docs/decisions/0018-traces.md).
 */

/** When something began and ended, milliseconds since the Unix epoch. */
export type Times = Pick<Span, "startMs" | "endMs">;

export interface AnsweredRequest {
  readonly method: string;
  /** The path with the names of its parameters. */
  readonly path: string;
  readonly status: number;
}

const CONTROL = "control";
const COMMIT = "commit";

/** The span name for the time that a task spends in each state. */
const STEPS: ReadonlyMap<TaskState, string> = new Map([
  [TaskState.NEW, "allocate task"],
  [TaskState.PENDING, "schedule"],
  [TaskState.ASSIGNED, "assign"],
  [TaskState.PREPARING, "prepare"],
  [TaskState.READY, "ready"],
  [TaskState.STARTING, "start"],
]);

const FAILURES: ReadonlySet<TaskState> = new Set([
  TaskState.FAILED,
  TaskState.REJECTED,
  TaskState.ORPHANED,
]);

const aboutService = (id: string, annotations: Annotations | null): Span["attributes"] => ({
  "swarm.service.id": id,
  "swarm.service.name": annotations?.name ?? "",
});

const ofService = ({ id, spec }: Service): Span["attributes"] =>
  aboutService(id, spec?.annotations ?? null);

function ofTask({ id, serviceId, serviceAnnotations, nodeId }: Task): Span["attributes"] {
  return {
    ...aboutService(serviceId, serviceAnnotations),
    "swarm.task.id": id,
    ...(nodeId !== "" && { "swarm.node.id": nodeId }),
  };
}

/** The HTTP request. As OpenTelemetry defines it, only errors of the server make it a failure. */
export function requestSpan(
  request: TracedRequest,
  { method, path, status }: AnsweredRequest,
  times: Times,
): Span {
  return {
    ...request,
    ...times,
    subject: "",
    name: `${method} ${path}`,
    isServer: true,
    attributes: {
      "http.request.method": method,
      "http.route": path,
      "http.response.status_code": status,
    },
    isFailed: status >= 500,
  };
}

/** The possibly forwarded call of the leader's control API: what it wrote, or why it failed. */
export function controlSpan(
  traceparent: string,
  method: string,
  times: Times,
  outcome: Service | string,
): Span {
  const isFailed = typeof outcome === "string";
  const attributes = isFailed ? { "error.type": outcome } : ofService(outcome);
  const name = `control ${method}`;
  return { traceparent, subject: CONTROL, ...times, name, attributes, isFailed };
}

/** From the proposal of the service's spec until the leader has applied it. */
export function commitSpan(service: Service, times: Times): Span {
  return {
    ...times,
    traceparent: service.traceparent,
    subject: COMMIT,
    parent: CONTROL,
    name: "commit",
    attributes: ofService(service),
  };
}

/** From the last change of the service until the allocator has given it its ports and addresses. */
export function allocateSpan(service: Service, times: Times): Span {
  return {
    ...times,
    traceparent: service.traceparent,
    subject: "allocate",
    parent: COMMIT,
    name: "allocate",
    attributes: ofService(service),
  };
}

/** From the orchestrator's plan that created `task` until the plan is applied as `version` of the store. */
export function orchestrateSpan(task: Task, version: number, endMs: number): Span {
  const { serviceId, serviceAnnotations, status, traceparent } = task;
  return {
    traceparent,
    subject: `orchestrate ${version}`,
    parent: COMMIT,
    name: "orchestrate",
    startMs: Math.min(status?.timestampMs ?? endMs, endMs),
    endMs,
    attributes: aboutService(serviceId, serviceAnnotations),
  };
}

/** From the task's creation until it runs, or ends without running. */
export function taskSpan(task: Task): Span {
  const startMs = task.meta?.createdAtMs ?? 0;
  return {
    traceparent: task.traceparent,
    subject: task.id,
    parent: COMMIT,
    name: "task",
    startMs,
    endMs: Math.max(startMs, task.status?.timestampMs ?? 0),
    attributes: ofTask(task),
    isFailed: hasEnded(task) && FAILURES.has(stateOf(task)),
  };
}

/** The time that `task` spent in the state before `after`; undefined if it had already run or ended. */
export function stepSpan(task: Task, before: TaskStatus, after: TaskStatus): Span | undefined {
  const name = STEPS.get(before.state);
  if (name === undefined || before.state === after.state) return undefined;
  const startMs = Math.max(task.meta?.createdAtMs ?? 0, before.timestampMs);
  return {
    traceparent: task.traceparent,
    subject: `${task.id} ${name}`,
    parent: task.id,
    name,
    startMs,
    endMs: Math.max(startMs, after.timestampMs),
    attributes: ofTask(task),
    isFailed: FAILURES.has(after.state),
  };
}

/** The pull of the task's image, or the check that the node has it. */
export function imageSpan(task: Task, times: Times, isFailed: boolean): Span {
  return {
    ...times,
    traceparent: task.traceparent,
    subject: `${task.id} image`,
    parent: `${task.id} prepare`,
    name: "image",
    attributes: ofTask(task),
    isFailed,
  };
}
