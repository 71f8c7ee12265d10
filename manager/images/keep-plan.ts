/** Plans where to keep an image that exists only on nodes. Pure. */
import { listedName, pinnedId } from "../../contract/api/image.ts";
import { conditionsOf } from "../../model/conditions.ts";
import {
  NodeAvailability,
  NodeState,
  type Inventory,
  type KeptImage,
  type Node,
  type NodeImage,
} from "../../proto/generated.ts";
import { isRunnableOn } from "./image-sources.ts";

export const COPIES_KEPT = 2;

/** The answers of some nodes about one reference. */
export type Found = Pick<Inventory, "images" | "skippedNodes">;

/** Whether a node got the image from a registry by that reference. No registry serves an image by the id of its configuration. */
export function isFromRegistry(reference: string, { images }: Found): boolean {
  const pinned = pinnedId(reference) ?? "";
  return images.some(({ digests }) => digests.some((digest) => digest.endsWith(pinned)));
}

/**
 * The nodes to record as having the image: those that have it, and then those that had it and do not answer. Nodes that
 * are already recorded are preferred.
 */
export function holdersOf(kept: KeptImage | undefined, found: Found): readonly string[] {
  const recorded = kept?.nodeIds ?? [];
  const having = new Set(found.images.map(({ nodeId }) => nodeId));
  const silent = new Set(found.skippedNodes.map(({ nodeId }) => nodeId));
  const all = new Set([
    ...recorded.filter((id) => having.has(id)),
    ...having,
    ...recorded.filter((id) => silent.has(id)),
  ]);
  return [...all].slice(0, COPIES_KEPT).toSorted();
}

/** When the image `imageId` was last tagged with the name in `reference`; from the records once no node has it. */
export function taggedAtMsOf(
  reference: string,
  imageId: string,
  { images }: Found,
  records: readonly (KeptImage | undefined)[],
): number {
  const name = listedName(reference);
  const own = images.filter(({ id }) => id === imageId);
  return Math.max(
    0,
    ...own.map((image) => (image.tags.includes(name) ? image.taggedAtMs : image.createdAtMs)),
    ...records.map((kept) => (kept?.imageId === imageId ? kept.taggedAtMs : 0)),
  );
}

/** Those of `nodes` that can take a copy of `image`. Healthy and active ones come first; otherwise the order stays. */
export function targetsFor(
  image: NodeImage,
  nodes: readonly Node[],
  { images, skippedNodes }: Found,
): readonly Node[] {
  const others = new Set([...images, ...skippedNodes].map(({ nodeId }) => nodeId));
  const rank = (node: Node): number =>
    (conditionsOf(node).length > 0 ? 2 : 0) +
    (node.spec?.availability === NodeAvailability.DRAIN ? 1 : 0);
  return nodes
    .filter((node) => node.status?.state === NodeState.READY && !others.has(node.id))
    .filter((node) => isRunnableOn(image, node))
    .toSorted((a, b) => rank(a) - rank(b));
}
