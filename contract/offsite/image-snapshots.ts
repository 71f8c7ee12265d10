/** The snapshots of images that no registry has. Each has one image, whole, as `docker load` reads it. */
import { isDigest } from "../api/image-config.ts";
import type { SnapshotLabel } from "./repository.ts";
import type { Entry } from "./entry.ts";
import { labelOf, type Writer } from "./snapshots.ts";

/**
 * The most images that a backup of the swarm's state lists in its tag. The tag is one argument of restic, which the
 * kernel limits to 128 KiB.
 */
const LISTED_MAX = 2_000;

export interface CopiedImage {
  readonly id: string;
  readonly os: string;
  readonly architecture: string;
}

export interface ImageSnapshot extends Entry {
  readonly image: CopiedImage;
}

const digitsOf = (id: string): string => id.replace("sha256:", "");

/** Enough to tell images apart. A wrong match would only keep one longer. */
const shortOf = (id: string): string => digitsOf(id).slice(0, 12);

export function imageLabel(writer: Writer, { id, os, architecture }: CopiedImage): SnapshotLabel {
  return labelOf(writer, `image-${digitsOf(id)}.tar`, { image: { id, os, architecture } });
}

/** The complete copies of images. */
export function imagesAmong(snapshots: readonly Entry[]): readonly ImageSnapshot[] {
  return snapshots.flatMap((snapshot) => {
    const image = snapshot.about["image"] as CopiedImage | undefined;
    return image && isDigest(image.id) ? [{ ...snapshot, image }] : [];
  });
}

/** What the label of a state says of the images that it needs. */
export function aboutImages(ids: readonly string[]): { readonly images?: readonly string[] } {
  const images = [...new Set(ids.map(shortOf))];
  return images.length > LISTED_MAX ? {} : { images };
}

/**
 * The copies of images that neither the swarm nor one of `states` needs. A state that lists no images may need any.
 * @param presentIds those that the swarm needs now
 */
export function expiredImages(
  copies: readonly ImageSnapshot[],
  states: readonly Entry[],
  presentIds: readonly string[],
): readonly ImageSnapshot[] {
  const lists = states.map(({ about }) => about["images"]);
  if (!lists.every(Array.isArray)) return [];
  const needed = new Set<unknown>([...lists.flat(), ...presentIds.map(shortOf)]);
  return copies.filter(({ image }) => !needed.has(shortOf(image.id)));
}
