import { imagesOf, taskExtrasOf } from "../../model/containers.ts";
import { waitReason } from "../../model/wait-reason.ts";
import { hasEnded, notReadyReason, stateOf } from "../../model/task-state.ts";
import { TaskState } from "../../proto/generated.ts";
import type {
  ExtraContainer,
  Network,
  NetworkAttachment,
  Task,
  TaskStatus,
} from "../../proto/generated.ts";
import { annotationsJson, metaJson, some, timeText, type Docker } from "./common.ts";
import { portJson } from "./endpoint.ts";
import { taskExtensionLabels } from "./extensions.ts";
import { attachedNetworkJson } from "./network.ts";
import { genericsJson } from "./resources.ts";
import { taskSpecJson } from "./task-spec.ts";
import { TASK_STATES } from "./task-states.ts";

/** Docker has the container's id from the state `starting` on. */
function containerJson(status: TaskStatus): Docker.Task["Status"]["ContainerStatus"] {
  const { state, container, createdContainerId } = status;
  if (container)
    return { ContainerID: container.containerId, PID: container.pid, ExitCode: container.exitCode };
  if (state !== TaskState.STARTING || createdContainerId === "") return undefined;
  return { ContainerID: createdContainerId, PID: 0, ExitCode: 0 };
}

function extraJson(
  task: Task,
  { name, perReplica, container }: ExtraContainer,
): Docker.TaskContainer {
  const status = task.status?.container?.extras.find((one) => one.name === name);
  const state = status?.state ?? TaskState.PENDING;
  return {
    Name: name,
    Kind: perReplica ? "init" : "sidecar",
    Image: container?.image || (imagesOf(task.spec)[0] ?? ""),
    // A task can end without a last report, as when its node is lost.
    State: TASK_STATES.word(
      hasEnded(task) && state <= TaskState.RUNNING ? TaskState.SHUTDOWN : state,
    ),
    ContainerID: status?.containerId || undefined,
    ExitCode: status?.exitCode,
    Restarts: status?.restarts,
    Err: status?.err || undefined,
  };
}

function statusJson(status: TaskStatus | null): Docker.Task["Status"] {
  if (!status) return { Timestamp: timeText(0), State: "new", PortStatus: {} };
  return {
    Timestamp: timeText(status.timestampMs),
    State: TASK_STATES.word(status.state),
    Message: some(status.message),
    Err: some(status.err),
    ContainerStatus: containerJson(status),
    PortStatus: { Ports: some(status.ports.map(portJson)) },
  };
}

function attachmentJson(
  attachment: NetworkAttachment,
  network: Network | undefined,
): Docker.Attachment {
  return {
    Network: network ? attachedNetworkJson(network) : { ID: attachment.networkId, Spec: {} },
    Addresses: some(attachment.addresses),
  };
}

/** Clients count the slots of a job from 0. Undefined for a task that is identified by its node. */
function slotNumber({ slot, jobIteration }: Task): number | undefined {
  if (slot === 0) return undefined;
  return jobIteration ? slot - 1 : slot;
}

/** A task as `GET /tasks/{id}` prints it. `networks` are the existing ones, by id. */
export function taskJson(task: Task, networks: ReadonlyMap<string, Network>): Docker.Task {
  return {
    ID: task.id,
    ...metaJson(task.meta),
    OrderedAt: task.orderMs === 0 ? undefined : timeText(task.orderMs),
    ...annotationsJson(task.annotations),
    Labels: { ...task.annotations?.labels, ...taskExtensionLabels(task) },
    Spec: task.spec ? taskSpecJson(task.spec) : {},
    ServiceID: some(task.serviceId),
    Slot: slotNumber(task),
    NodeID: some(task.nodeId),
    Status: statusJson(task.status),
    Waiting: waitReason(task),
    Paused: some(stateOf(task) === TaskState.RUNNING && task.status?.container?.paused === true),
    Containers: some(taskExtrasOf(task.spec).map((extra) => extraJson(task, extra))),
    NotReady: some(notReadyReason(task)),
    DesiredState: TASK_STATES.word(task.desiredState),
    NetworksAttachments: some(
      task.networks.map((attachment) =>
        attachmentJson(attachment, networks.get(attachment.networkId)),
      ),
    ),
    GenericResources: genericsJson(task.assignedGenericResources),
    JobIteration: task.jobIteration ? { Index: some(task.jobIteration.index) } : undefined,
    Volumes: task.volumes.map(({ id, source, target }): Docker.TaskVolume => ({
      ID: some(id),
      Source: some(source),
      Target: some(target),
    })),
  };
}
