/** Which tags a deployment resolves, and what its services get for them. The lookups come before the plan, which is pure. */
import { placeholdersIn } from "../../../compose/placeholder.ts";
import {
  containersIn,
  mapContainers,
  withContainer,
} from "../../../contract/api/extra-containers.ts";
import { PROCESS_IMAGE, withDefaultTag } from "../../../contract/api/image.ts";
import type { ServiceSpec } from "../../../contract/api/service-types.ts";
import type { FoundPin } from "../../../contract/find-pin.ts";
import {
  deployedPin,
  imageOf,
  registryAuth,
  withImages,
  type Pin,
} from "../../../contract/views/images.ts";
import { byName, nameOf } from "../../../contract/views/storage.ts";
import { imageLabel } from "../../../compose/service.ts";
import type { Deployment } from "./deployment.ts";

/** A tag to resolve. `before` is the image that the container is pinned to now. */
export interface ImageLookup {
  readonly image: string;
  readonly before: Pin;
  /** As in the header `X-Registry-Auth`. */
  readonly auth: string | undefined;
}

/** The results of lookups, by their keys. */
export type Pins = ReadonlyMap<string, FoundPin>;

export const tagOf = (image: string): string => withDefaultTag(image.replace(/@.*/, ""));

const keyOf = (image: string, before: Pin): string => `${tagOf(image)} ${before.image}`;

/** The spec with a tag in each image's name, as Docker's client sends it. */
export function withTag(spec: ServiceSpec): ServiceSpec {
  return mapContainers(spec, (container) => {
    const image = imageOf(container);
    if (image === "" || image === PROCESS_IMAGE) return container;
    return withContainer(container, { Image: withDefaultTag(image) });
  });
}

/**
 * The spec without the digests that were resolved from a registry. A digest from a build or from the files stays: it
 * is in the image label too.
 */
export function unpinned(spec: ServiceSpec): ServiceSpec {
  return withImages(spec, (image, name) =>
    spec.Labels?.[imageLabel(name)]?.includes("@")
      ? undefined
      : { image: image.replace(/@.*/, "") },
  );
}

/**
 * Whether the files give a container another image than at the last deployment. Not for an edit of the stack's stored
 * files.
 */
export function isImageChanged(
  wanted: ServiceSpec,
  live: ServiceSpec | undefined,
  container: string,
): boolean {
  const label = imageLabel(container);
  return (
    deployedPin(live, container).image === "" || live?.Labels?.[label] !== wanted.Labels?.[label]
  );
}

const isTag = (image: string): boolean =>
  image !== "" &&
  image !== PROCESS_IMAGE &&
  !image.includes("@") &&
  placeholdersIn(image).length === 0;

/**
 * The lookups that the plan may need. An edit of the stored files keeps an image that was set outside the files, so it
 * may need fewer.
 */
export function imageLookups(
  { stack, edit, resolveImage, logins }: Deployment,
  deployed: readonly ServiceSpec[],
): ReadonlyMap<string, ImageLookup> {
  const lookups = new Map<string, ImageLookup>();
  const [lives, bases] = [byName(deployed), edit?.base && byName(edit.base.services)];
  for (const spec of resolveImage === "never" ? [] : stack.services) {
    const live = lives.get(nameOf(spec));
    for (const [name, container] of containersIn(spec)) {
      const [wanted, before] = [imageOf(container), deployedPin(live, name)];
      const isChanged = bases
        ? wanted !== deployedPin(bases.get(nameOf(spec)), name).image ||
          tagOf(wanted) !== tagOf(before.image)
        : isImageChanged(spec, live, name);
      if (resolveImage === "changed" && !isChanged) continue;
      const kept =
        bases && live && resolveImage === "always" ? deployedPin(unpinned(live), name).image : "";
      for (const image of [kept, wanted].filter(isTag))
        lookups.set(keyOf(image, before), { image, before, auth: registryAuth([image], logins) });
    }
  }
  return lookups;
}

/**
 * The result of the lookup for a container's image. Without a lookup, an unchanged tag keeps its digest, also if the
 * service is recreated.
 */
export function foundFor(pins: Pins, image: string, before: Pin): FoundPin {
  if (!isTag(image)) return {};
  const isSame = before.image.includes("@") && tagOf(before.image) === tagOf(image);
  return pins.get(keyOf(image, before)) ?? { pin: isSame ? before : undefined };
}
