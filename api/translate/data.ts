import type * as Json from "../../lib/docker-api/data-types.ts";
import type { NodeImage, NodeVolume, UnaskedNode, WorkProgress } from "../../proto/generated.ts";

/** An entry of `GET /skep/v1/images`. */
export function nodeImageJson(image: NodeImage): Json.NodeImage {
  return {
    NodeID: image.nodeId,
    ID: image.id,
    Tags: image.tags,
    Digests: image.digests,
    Size: image.sizeBytes,
    CreatedAt: new Date(image.createdAtMs).toISOString(),
    ...(image.taggedAtMs > 0 && { TaggedAt: new Date(image.taggedAtMs).toISOString() }),
    OS: image.os,
    Architecture: image.architecture,
    Layers: image.layers,
  };
}

/** An entry of `GET /skep/v1/volumes`. */
export function nodeVolumeJson({ volume, users, ...found }: NodeVolume): Json.NodeVolume {
  return {
    NodeID: found.nodeId,
    Name: volume?.name ?? "",
    Runtime: volume?.runtime ?? "",
    Size: found.sizeBytes,
    Labels: found.labels,
    IsLocal: found.isLocal,
    IsMounted: found.isMounted,
    Users: users.map((user) => ({
      Service: user.serviceName,
      Slot: user.slot,
      TaskID: user.taskId,
    })),
  };
}

/** A node that is missing from such a list. */
export function unaskedJson({ nodeId, reason, isOlder }: UnaskedNode): Json.UnaskedNode {
  return { NodeID: nodeId, Reason: reason, IsOlder: isOlder };
}

/** The content of a progress frame. */
export function progressJson(progress: WorkProgress): Json.WorkProgress {
  return {
    Step: progress.step,
    Subject: progress.subject,
    Node: progress.node,
    Done: progress.doneBytes,
    Total: progress.totalBytes,
    Message: progress.message,
  };
}
