import type { OverlayChange } from "../proto/generated.ts";

/** Identifies an item on an overlay by kind and id. Leader and nodes compute hashes over these keys. */
export function overlayKey(change: OverlayChange): string {
  switch (change.item) {
    case "network":
      return `network/${change.network.id}`;
    case "node":
      return `node/${change.node.nodeId}`;
    case "task":
      return `task/${change.task.taskId}`;
    case "service":
      return `service/${change.service.serviceId}`;
    case undefined:
      return "";
  }
}
