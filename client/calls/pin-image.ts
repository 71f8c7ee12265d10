import type { NodeImage } from "../../lib/docker-api/data-types.ts";
import { pinnedId, PROCESS_IMAGE, registryOf, withDefaultTag } from "../../lib/docker-api/image.ts";
import type { Placement, ServiceSpec } from "../../lib/docker-api/service-types.ts";
import type { RegistryLogin } from "../../lib/docker-api/stack-types.ts";
import { isSwarmError, type SwarmError } from "../../lib/errors.ts";
import { send, type Requests } from "../api.ts";
import type { Work } from "../work.ts";
import { listImages } from "./inventory.ts";
import type { Distribution } from "../../lib/docker-api/engine-types.ts";

/** Finds the login for a registry: a host, or `https://index.docker.io/v1/`. Undefined if there is none. */
export type RegistryLogins = (registry: string) => RegistryLogin | undefined;

export interface PinOptions {
  readonly headers: Readonly<Record<string, string>>;
  /** The service's current spec. */
  readonly before?: ServiceSpec | undefined;
}

const imageOf = (spec: ServiceSpec | undefined): string =>
  spec?.TaskTemplate.ContainerSpec?.Image ?? "";

/** The header with the login for the spec's image; none without one. */
export function registryHeaders(
  spec: ServiceSpec,
  logins: RegistryLogins | undefined,
): PinOptions["headers"] {
  const image = imageOf(spec);
  const serveraddress = registryOf(image);
  const login = image === PROCESS_IMAGE ? undefined : logins?.(serveraddress);
  if (!login) return {};
  // Go decodes it only with its padding.
  const encoded = Buffer.from(JSON.stringify({ ...login, serveraddress })).toString("base64");
  return { "X-Registry-Auth": encoded.replaceAll("+", "-").replaceAll("/", "_") };
}

/** The spec with another image, which runs on `Platforms` only. */
export function withImage(
  spec: ServiceSpec,
  Image: string,
  Platforms: Placement["Platforms"],
): ServiceSpec {
  const { ContainerSpec: container, Placement: placement } = spec.TaskTemplate;
  return {
    ...spec,
    TaskTemplate: {
      ...spec.TaskTemplate,
      ContainerSpec: { ...container, Image },
      Placement: Platforms?.length ? { ...placement, Platforms } : { ...placement },
    },
  };
}

/**
 * Pins the spec's image to the registry's current digest, and restricts placement to the image's platforms. When the
 * registry cannot be queried, it is pinned to the image that was built on a node or pushed to one under that name. Failing
 * that, the service keeps the digest that it has for this tag, or else the tag stays.
 */
export async function pinImage(
  { api, onWarning }: Pick<Work, "onWarning"> & { readonly api: Requests },
  spec: ServiceSpec,
  { headers, before }: PinOptions,
): Promise<ServiceSpec> {
  const image = imageOf(spec);
  if (image === PROCESS_IMAGE || image.includes("@")) return spec;
  const found = await readDistribution(api, image, headers);
  const { Descriptor, Platforms } = isSwarmError(found) ? {} : found;
  const digest = Descriptor?.digest ?? Descriptor?.Digest;
  if (digest !== undefined) {
    const platforms = (Platforms ?? []).map((platform) => ({
      Architecture: platform.architecture ?? platform.Architecture ?? "",
      OS: platform.os ?? platform.OS ?? "",
    }));
    return withImage(spec, `${image}@${digest}`, platforms);
  }
  const [tag = "", pinned] = imageOf(before).split("@");
  const isKept = pinned !== undefined && withDefaultTag(tag) === withDefaultTag(image);
  const built = await findBuilt(api, image, isKept ? imageOf(before) : undefined);
  if (built) {
    const { ID, OS, Architecture, NodeID } = built;
    onWarning(`No registry has answered for ${image}: using the image of node ${NodeID}.`);
    return withImage(spec, `${withDefaultTag(image)}@${ID}`, [{ OS, Architecture }]);
  }
  onWarning(
    `The registry could not be queried for the digest of ${image}: ` +
      (isKept
        ? "the service keeps the one it has."
        : "each node will look it up separately, and nodes may run different versions of it.") +
      (isSwarmError(found) ? ` (${found.message})` : ""),
  );
  return isKept
    ? withImage(spec, imageOf(before), before?.TaskTemplate.Placement?.Platforms)
    : spec;
}

/** The manager may be older, or the user may not list images. */
function orNothing(error: unknown): undefined {
  if (!isSwarmError(error)) throw error;
  return undefined;
}

/** The nodes' copies of an image; none unless every node could fetch one. */
async function copiesOf(api: Requests, reference: string): Promise<readonly NodeImage[]> {
  const found = await listImages(api, reference).catch(orNothing);
  return !found || found.SkippedNodes.some(({ IsOlder }) => IsOlder) ? [] : found.Images;
}

/**
 * The image most recently tagged with this name. A local image must not replace one whose registry is merely down, so
 * there is no result if a copy or the service's current image comes from a registry, nor if the service already has
 * that image under its manifest digest.
 */
async function findBuilt(
  api: Requests,
  image: string,
  before?: string,
): Promise<NodeImage | undefined> {
  const copies = await copiesOf(api, image);
  const taggedAt = ({ TaggedAt = "" }: NodeImage): string => TaggedAt;
  const [last] = copies.toSorted((a, b) => taggedAt(b).localeCompare(taggedAt(a)));
  // Nodes of different architectures each need their own build.
  const isAlike = ({ Architecture, Digests }: NodeImage): boolean =>
    Architecture === last?.Architecture && Digests.length === 0;
  if (!last || !copies.every(isAlike)) return undefined;
  if (before === undefined) return last;
  const [earlier, pinned] = [await copiesOf(api, before), pinnedId(before)];
  const contentOf = ({ ID, ConfigID }: NodeImage): string => ConfigID ?? ID;
  const kept = (await send(api, "GET /skep/v1/images/kept").catch(orNothing))?.find(
    ({ Image }) => Image === before,
  );
  // The service's image is newer, and lost or out of reach.
  if (earlier.length === 0 && taggedAt(last) < (kept?.TaggedAt ?? "")) return undefined;
  const wasBuilt = kept || earlier.some(({ ID, Digests }) => ID === pinned && Digests.length === 0);
  const isSame = earlier.some((one) => contentOf(one) === contentOf(last));
  return wasBuilt && (!isSame || last.ID === pinned) ? last : undefined;
}

async function readDistribution(
  api: Requests,
  image: string,
  headers: PinOptions["headers"],
): Promise<Distribution | SwarmError> {
  try {
    return await send(api, "GET /distribution/:image/json", { image, headers });
  } catch (error) {
    // Like docker's client, the command continues after any response, and stops only without one.
    if (isSwarmError(error) && error.details["errno"] === undefined) return error;
    throw error;
  }
}
