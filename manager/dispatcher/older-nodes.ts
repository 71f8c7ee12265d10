/** Keeps from older nodes what they would run wrongly. They would open address-restricted ports on all addresses. */
import { hasRestrictedPort, withoutRestrictedPorts } from "../../model/restricted-ports.ts";
import {
  type NetworkMapMessage,
  type OverlayChange,
  type Task,
  type TaskStatus,
  TaskState,
  type Node,
} from "../../proto/generated.ts";
import {
  hasFeature,
  needsExtraContainers,
  needsProbeHeaders,
  needsProjectFiles,
  needsSidecarOptions,
} from "../../model/node-features.ts";
import { restartsUnlessComplete } from "../../model/completion.ts";
import { isBehindProxy } from "../../model/sites.ts";

/** A task for such a node. The scheduler gives it none with these ports, but it may have been downgraded. */
export function taskForOlderNode(task: Task): Task {
  const { endpoint } = task;
  if (!endpoint || !hasRestrictedPort(endpoint)) return task;
  const spec = endpoint.spec && withoutRestrictedPorts(endpoint.spec);
  return { ...task, endpoint: { ...withoutRestrictedPorts(endpoint), spec } };
}

/** A downgraded node would run only a part of such a task. It is told to stop it, and the task is replaced. */
export function stoppedIfUnsupported(task: Task, node: Node | undefined): Task {
  const { spec } = task;
  const isUnsupported =
    (needsExtraContainers(spec) && !hasFeature(node, "extra-containers")) ||
    (needsSidecarOptions(spec) && !hasFeature(node, "sidecar-options")) ||
    (needsProjectFiles(spec) && !hasFeature(node, "project-files")) ||
    (isBehindProxy(spec) && !hasFeature(node, "sites")) ||
    (needsProbeHeaders(spec) && !hasFeature(node, "probe-headers")) ||
    ((spec?.readiness ?? spec?.liveness) && !hasFeature(node, "probes"));
  return isUnsupported && task.desiredState < TaskState.SHUTDOWN
    ? { ...task, desiredState: TaskState.SHUTDOWN }
    : task;
}

/**
 * What is stored of a node's report. An older node also reports a server as complete that has answered a shutdown with 0.
 * Without a restart policy, such a task is replaced, as it was under that node's release.
 */
export function believedStatus(task: Task, status: TaskStatus, node: Node | undefined): TaskStatus {
  const isFinal =
    status.state === TaskState.COMPLETE && !task.spec?.restart && restartsUnlessComplete(task);
  if (!isFinal || hasFeature(node, "own-exits")) return status;
  const message = "exited with 0, but its node is too old to tell whether it did so by itself";
  return { ...status, state: TaskState.SHUTDOWN, message };
}

function isKept(change: OverlayChange): boolean {
  return change.item === "service" && hasRestrictedPort(change.service);
}

/** A network map message for such a node. Its hash stays valid: it covers only the keys and versions of items. */
export function mapsForOlderNode(message: NetworkMapMessage): NetworkMapMessage {
  if (!message.updates.some(({ changes }) => changes.some(isKept))) return message;
  const updates = message.updates.map((update) => ({
    ...update,
    changes: update.changes.map((change) =>
      change.item === "service"
        ? { ...change, service: withoutRestrictedPorts(change.service) }
        : change,
    ),
  }));
  return { ...message, updates };
}
