/** Hides address-restricted ports from older nodes, which would open them on all addresses. */
import { hasRestrictedPort, withoutRestrictedPorts } from "../../model/restricted-ports.ts";
import type { NetworkMapMessage, OverlayChange, Task } from "../../proto/generated.ts";

/** A task for such a node. The scheduler gives it none with these ports, but it may have been downgraded. */
export function taskForOlderNode(task: Task): Task {
  const { endpoint } = task;
  if (!endpoint || !hasRestrictedPort(endpoint)) return task;
  const spec = endpoint.spec && withoutRestrictedPorts(endpoint.spec);
  return { ...task, endpoint: { ...withoutRestrictedPorts(endpoint), spec } };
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
