/** Decides from which nodes an image may be copied. Pure. */
import { listedName, nameIn, pinnedId, pinnedTo } from "../../contract/api/image.ts";
import { architectureOf } from "../../lib/architecture.ts";
import type { KeptImage, Node, NodeImage } from "../../proto/generated.ts";

/** Whether `node` can run the image without emulation. */
export function isRunnableOn({ os, architecture }: NodeImage, node: Node): boolean {
  const platform = node.description?.platform;
  return (
    os === platform?.os && architectureOf(architecture) === architectureOf(platform.architecture)
  );
}

/**
 * A node's image under the id that is the same on all nodes: the digest of its configuration. With containerd's image
 * store, the engine has another id, which stays if `reference` pins it.
 */
export function withCommonId(image: NodeImage, reference: string): NodeImage {
  const { id, configId } = image;
  const pinned = pinnedId(reference);
  const isCommon = configId === pinned || (configId !== "" && id !== pinned);
  return isCommon ? { ...image, id: configId, engineId: id } : image;
}

/**
 * The record of the image that `reference` refers to, among those that the swarm replicates between nodes because no
 * registry has them. Its copies do not match the reference: they get neither the original's tag nor its manifest
 * digest. For a tag, this is the image that had the tag last.
 */
export function keptFor(reference: string, all: Iterable<KeptImage>): KeptImage | undefined {
  const pinned = pinnedId(reference);
  const name = listedName(reference);
  const isMeant = ({ id, imageId, nodeIds }: KeptImage): boolean =>
    pinned === undefined
      ? listedName(id) === name && (nodeIds.length > 0 || id === reference)
      : id === reference && imageId !== pinned;
  return [...all].filter(isMeant).toSorted((a, b) => b.taggedAtMs - a.taggedAtMs)[0];
}

export function copiesOf({ id, imageId }: KeptImage): string {
  return pinnedTo(nameIn(id), imageId);
}

/** The copy whose tag was set last. */
export function lastTagged(copies: readonly NodeImage[]): NodeImage | undefined {
  return copies.toSorted((a, b) => b.taggedAtMs - a.taggedAtMs)[0];
}

/**
 * The copies that may be used for `reference`. If it pins an image id, any node may send the image, because the
 * receiver verifies the id. Only a registry could verify a manifest digest, so such an image is accepted only from
 * nodes that pass `isTrusted`. A tag refers to the image that was tagged last, according to a trusted node if one has
 * it.
 */
export function sourcesOf(
  reference: string,
  copies: readonly NodeImage[],
  isTrusted: (nodeId: string) => boolean,
): readonly NodeImage[] {
  const pinned = pinnedId(reference);
  const verifiable = copies.filter(({ id }) => id === pinned);
  if (verifiable.length > 0) return verifiable;
  const trusted = copies.filter(({ nodeId }) => isTrusted(nodeId));
  const candidates = pinned !== undefined || trusted.length > 0 ? trusted : copies;
  const chosen = lastTagged(candidates);
  return candidates.filter(({ id }) => id === chosen?.id);
}
