import { isBuildTag, isCopyTag, listedName, splitTag } from "../../contract/api/image.ts";
import { shortId } from "../../lib/ids.ts";
import { codec } from "../../proto/codec.ts";
import type { NodeImage, Service } from "../../proto/generated.ts";
import type { StoreView } from "../store/tables.ts";
import { imagesOf } from "../../model/containers.ts";

/**
 * Caches each service's images: every node regularly asks which of its images are unneeded, and decoding revisions is
 * expensive.
 */
const known = new WeakMap<Service, readonly string[]>();

/** The images of a service, and of what it can be rolled back to. */
function referencesOf({ spec, previousSpec, revisions }: Service): readonly string[] {
  const earlier = revisions.map((revision) => codec("ServiceSpec").decode(revision.spec));
  return [...new Set([spec, previousSpec, ...earlier].flatMap((one) => imagesOf(one?.task)))];
}

function referencesIn(view: StoreView): readonly string[] {
  const references = new Set(view.task.keys("image"));
  for (const service of view.service.all())
    for (const image of known.getOrInsertComputed(service, referencesOf)) references.add(image);
  return [...references];
}

/**
 * Whether `reference` may refer to the image. An unpinned name may refer to any image that Skep has copied between
 * nodes under that repository (`NAME:skep-HEX`).
 */
function mayMean(reference: string, { id, configId, tags }: NodeImage): boolean {
  const copies = tags.filter(isCopyTag).map(splitTag);
  const ids = [id, configId, ...copies.map(([, tag]) => tag)]
    .filter((one) => one !== "")
    .map((one) => one.replace(/^(?:sha256:|skep-)/, ""));
  if (ids.some((digits) => reference.includes(shortId(digits)))) return true;
  if (ids.some((digits) => digits.startsWith(reference.replace("sha256:", "")))) return true;
  if (reference.includes("@")) return false;
  const name = listedName(reference);
  return (
    tags.some((tag) => listedName(tag) === name) ||
    copies.some(([repository]) => listedName(repository) === listedName(splitTag(name)[0]))
  );
}

/**
 * The ids of those `images` that nothing in the swarm can need any more. A project's last build (`NAME:skep-built-HEX`)
 * is never among them, since it may have yet to be deployed.
 */
export function unneededImages(view: StoreView, images: readonly NodeImage[]): readonly string[] {
  const references = referencesIn(view);
  return images
    .filter(({ tags }) => !tags.some(isBuildTag))
    .filter((image) => !references.some((reference) => mayMean(reference, image)))
    .map(({ id }) => id);
}
