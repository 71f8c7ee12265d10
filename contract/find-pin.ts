/** Which digest a tag stands for. Clients and managers apply one rule, each with its own way to ask. */
import { isSwarmError, type SwarmError } from "../lib/errors.ts";
import type { KeptImage, NodeImage } from "./api/data-types.ts";
import type { Distribution } from "./api/engine-types.ts";
import { pinnedId, PROCESS_IMAGE, withDefaultTag } from "./api/image.ts";
import { loginAdvice } from "./registry-login.ts";
import type { Pin } from "./views/images.ts";

export interface ImageSources {
  /** The registry's answer, or why there is none. */
  distribution(image: string): Promise<Distribution | SwarmError>;
  /** The nodes' copies of an image; none if the caller may not list images. */
  copies(reference: string): Promise<readonly NodeImage[]>;
  kept(): Promise<readonly KeptImage[]>;
  nodeName(id: string): Promise<string>;
}

export interface FoundPin {
  /** Absent if the tag stays. */
  readonly pin?: Pin | undefined;
  /** Says that the image comes from a node. */
  readonly note?: string;
  readonly warning?: string;
}

/**
 * The registry's current digest. When the registry cannot be queried, it is that of the image that was built on a node or pushed
 * to one under that name. Failing that, the container keeps the digest that it had `before` for this tag.
 */
export async function findPin(
  sources: ImageSources,
  image: string,
  before: Pin,
): Promise<FoundPin> {
  if (image === "" || image === PROCESS_IMAGE || image.includes("@")) return {};
  const found = await sources.distribution(image);
  const { Descriptor, Platforms } = isSwarmError(found) ? {} : found;
  const digest = Descriptor?.digest ?? Descriptor?.Digest;
  if (digest !== undefined) {
    const platforms = (Platforms ?? []).map((platform) => ({
      Architecture: platform.architecture ?? platform.Architecture ?? "",
      OS: platform.os ?? platform.OS ?? "",
    }));
    return { pin: { image: `${image}@${digest}`, platforms } };
  }
  const [tag = "", pinned] = before.image.split("@");
  const isKept = pinned !== undefined && withDefaultTag(tag) === withDefaultTag(image);
  const copies = await sources.copies(image);
  const built = await findBuilt(sources, copies, isKept ? before.image : undefined);
  if (built) {
    const { ID, OS, Architecture, NodeID } = built;
    const choice = copies.some((one) => contentOf(one) !== contentOf(built))
      ? " The nodes have different images of that name, and none was tagged later than this one."
      : "";
    return {
      pin: { image: `${withDefaultTag(image)}@${ID}`, platforms: [{ OS, Architecture }] },
      note: `No registry has answered for ${image}: using the image of node ${await sources.nodeName(NodeID)}.${choice}`,
    };
  }
  const warning =
    `The registry could not be queried for the digest of ${image}: ` +
    (isKept
      ? "the service keeps the one it has."
      : "each node will look it up separately, and nodes may run different versions of it.") +
    (isSwarmError(found) ? ` (${found.message})${loginAdvice(found)}` : "");
  return { pin: isKept ? before : undefined, warning };
}

const contentOf = ({ ID, ConfigID }: NodeImage): string => ConfigID ?? ID;

/**
 * The copy that was tagged last. Of those tagged at the same time it is the service's own, or else that with the lowest ID, so
 * the order of the nodes' answers does not matter. A local image must not replace one whose registry is merely down, so there is
 * no result if a copy or the service's current image comes from a registry, nor if the service already has that image under
 * its manifest digest.
 */
async function findBuilt(
  sources: ImageSources,
  copies: readonly NodeImage[],
  before?: string,
): Promise<NodeImage | undefined> {
  const pinned = before && pinnedId(before);
  const taggedAt = ({ TaggedAt = "" }: NodeImage): string => TaggedAt;
  const [last] = copies.toSorted(
    (a, b) =>
      taggedAt(b).localeCompare(taggedAt(a)) ||
      Number(b.ID === pinned) - Number(a.ID === pinned) ||
      a.ID.localeCompare(b.ID),
  );
  // Nodes of different architectures each need their own build.
  const isAlike = ({ Architecture, Digests }: NodeImage): boolean =>
    Architecture === last?.Architecture && Digests.length === 0;
  if (!last || !copies.every(isAlike)) return undefined;
  if (before === undefined) return last;
  const earlier = await sources.copies(before);
  const kept = (await sources.kept()).find(({ Image }) => Image === before);
  // The service's current image is newer than this copy, but is lost or on an unreachable node. Do not go back to the
  // older one.
  if (earlier.length === 0 && taggedAt(last) < (kept?.TaggedAt ?? "")) return undefined;
  const wasBuilt = kept || earlier.some(({ ID, Digests }) => ID === pinned && Digests.length === 0);
  const isSame = earlier.some((one) => contentOf(one) === contentOf(last));
  return wasBuilt && (!isSame || last.ID === pinned) ? last : undefined;
}
