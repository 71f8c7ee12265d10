/** Finds the built images that the swarm has for a stack. */
import { send, type Api } from "../../client/api.ts";
import { listImages } from "../../client/calls/inventory.ts";
import { imageOf, type Pin } from "../../contract/views/images.ts";
import { revisionsIfKept } from "../../client/calls/services.ts";
import { digestOf } from "../../contract/name-digest.ts";
import { imageLabel } from "../../compose/service.ts";
import { containersIn } from "../../contract/api/extra-containers.ts";
import { buildTag, nameIn } from "../../contract/api/image.ts";
import type { Service, ServiceSpec } from "../../contract/api/service-types.ts";
import { onCode } from "../../lib/errors.ts";

export interface Built {
  readonly pin: Pin;
  readonly taggedAtMs: number;
}

export interface Found {
  readonly built: Built | undefined;
  /** Whether a node, which may have a newer build, did not answer. */
  readonly isPartial: boolean;
}

/** A container of a deployed service. */
export interface User {
  readonly service: Service;
  readonly container: string;
  /** The container's image and platforms; undefined unless the image was built. */
  readonly pin: Pin | undefined;
}

/**
 * The second tag that `swarm compose build` gives an image. It is unique to the project, so no other project's build
 * can move it.
 */
export function projectTag(stack: string, image: string): string {
  return buildTag(image, digestOf(`${stack} ${nameIn(image)}`));
}

/**
 * The image that was most recently tagged `tag` on a node, pinned under the name of `image`. Finds none for a role
 * that may not list images.
 */
export async function findTagged(api: Api, tag: string, image: string): Promise<Found> {
  const found = await listImages(api, tag).catch(onCode(undefined, "denied"));
  const all = (found?.Images ?? []).map(({ ID, OS, Architecture, TaggedAt = "" }) => ({
    pin: { image: `${nameIn(image)}@${ID}`, platforms: [{ OS, Architecture }] },
    taggedAtMs: Date.parse(TaggedAt) || 0,
  }));
  const [built] = all.toSorted((a, b) => b.taggedAtMs - a.taggedAtMs);
  return { built, isPartial: Boolean(found?.SkippedNodes.length) };
}

/**
 * The `pinned` images that came from no registry, and that no node has any more. An image does not count as lost if a
 * node that may have it did not answer, or if the user may not list images.
 */
export async function findLost(
  api: Api,
  pinned: ReadonlySet<string>,
): Promise<ReadonlySet<string>> {
  const lost = new Set<string>();
  if (pinned.size === 0) return lost;
  const kept = await send(api, "GET /skep/v1/images/kept").catch(onCode([], "denied"));
  const looks = kept
    .filter(({ Image }) => pinned.has(Image))
    .map(async ({ Image, NodeIDs }) => {
      const { Images, SkippedNodes } = await listImages(api, Image);
      if (Images.length === 0 && !SkippedNodes.some(({ NodeID }) => NodeIDs.includes(NodeID)))
        lost.add(Image);
    });
  await Promise.all(looks);
  return lost;
}

/** The deployed containers that run an image of that name. */
export function usersOf(services: readonly Service[], name: string): readonly User[] {
  return services.flatMap((service) =>
    [...containersIn(service.Spec)].flatMap(([container, spec]) => {
      const image = imageOf(spec);
      if (image === "" || nameIn(image) !== nameIn(name)) return [];
      // For an image that was built, the service label that records the container's image includes the digest.
      const isBuilt = service.Spec.Labels?.[imageLabel(container)]?.includes("@");
      const platforms = service.Spec.TaskTemplate.Placement?.Platforms;
      return { service, container, pin: isBuilt ? { image, platforms } : undefined };
    }),
  );
}

/**
 * Whether `built` is newer than the last change of the container's image. A rollback comes after the build that it
 * undoes, so that build is not deployed again.
 */
export async function isBehind(api: Api, user: User, built: Built): Promise<boolean> {
  const { service, container, pin } = user;
  if (pin?.image === built.pin.image) return false;
  const revisions = await revisionsIfKept(api, service.ID);
  const imageIn = (spec: ServiceSpec | undefined): string =>
    imageOf(containersIn(spec).get(container));
  const change = revisions.findLast(
    ({ Spec }, at) => at === 0 || imageIn(Spec) !== imageIn(revisions[at - 1]?.Spec),
  );
  return Date.parse(change?.Time ?? service.CreatedAt) < built.taggedAtMs;
}

/**
 * The image that a removed service's container ran last, if `built` was deployed and then rolled back; otherwise
 * undefined. Only a stack with data, a site or a team keeps its release history after its removal.
 */
export async function findRolledBackTo(
  api: Api,
  stack: string,
  { service, container }: { readonly service: string; readonly container: string },
  built: Built,
): Promise<string | undefined> {
  const found = await send(api, "GET /skep/v1/stacks/:name", { name: stack }).catch(
    onCode(undefined, "denied", "not-found"),
  );
  const { Releases = [], Removed = [] } = found?.Record ?? {};
  const { image } = built.pin;
  const last = Releases.at(-1);
  const wasDeployed = Releases.some(({ Images }) => Images.includes(image));
  if (!last || !wasDeployed || Date.parse(last.At) < built.taggedAtMs) return undefined;
  // The release history does not show that the managers rolled a service back, but the service's last spec does.
  const spec = Removed.findLast(({ Name }) => Name === service);
  // A release lists images without their services, so it is used only if no service has kept the build.
  const released = last.Images.includes(image) ? [] : last.Images;
  const ran = [imageOf(containersIn(spec).get(container)), ...released].find(
    (one) => one.includes("@") && nameIn(one) === nameIn(image),
  );
  return ran === image ? undefined : ran;
}
