import {
  containersIn,
  mapContainers,
  withContainer,
  withTask,
} from "../../contract/api/extra-containers.ts";
import type { NodeImage } from "../../contract/api/data-types.ts";
import { loginAdvice } from "../../contract/registry-login.ts";
import { pinnedId, PROCESS_IMAGE, registryOf, withDefaultTag } from "../../contract/api/image.ts";
import type { Placement, ServiceSpec } from "../../contract/api/service-types.ts";
import type { RegistryLogin } from "../../contract/api/stack-types.ts";
import { invalid, isSwarmError, onCode, type SwarmError } from "../../lib/errors.ts";
import { send, type Requests } from "../api.ts";
import type { Work } from "../work.ts";
import { listImages } from "./inventory.ts";
import { readNode } from "./nodes.ts";
import { nodeName } from "../../contract/views/swarm.ts";
import type { Distribution } from "../../contract/api/engine-types.ts";

/** Finds the login for a registry: a host, or `https://index.docker.io/v1/`. Undefined if there is none. */
export type RegistryLogins = (
  registry: string,
) => RegistryLogin | undefined | Promise<RegistryLogin | undefined>;

export interface PinOptions {
  readonly logins?: RegistryLogins | undefined;
  /** The service's current spec. */
  readonly before?: ServiceSpec | undefined;
  /** The names of the containers to pin. @default all */
  readonly only?: readonly string[];
  /** Called with the note that an image comes from a node. @default it is a warning */
  readonly onNodeImage?: (note: string) => void;
}

type Headers = Readonly<Record<string, string>>;
type Platforms = Placement["Platforms"];
type PinWork = Pick<Work, "onWarning"> & { readonly api: Requests };

/** An image, and its platforms if they are known. */
export interface Pin {
  readonly image: string;
  readonly platforms?: Platforms;
}

/** The image of a container. Empty for an init step that has the main one's. */
export const imageOf = (spec: ServiceSpec | undefined): string =>
  spec?.TaskTemplate.ContainerSpec?.Image ?? "";

/** The header with the login for the main image, and under `others` those for other registries; none without any. */
export function registryHeaders(
  spec: ServiceSpec,
  logins: RegistryLogins | undefined,
): Promise<Headers> {
  return headersFor([...containersIn(spec).values()].map(imageOf).filter(Boolean), logins);
}

async function headersFor(
  images: readonly string[],
  logins: RegistryLogins | undefined,
): Promise<Headers> {
  if (images[0] === PROCESS_IMAGE) return {};
  const found = [...new Set(images.map(registryOf))].map(async (serveraddress) => {
    const login = await logins?.(serveraddress);
    return login && { ...login, serveraddress };
  });
  const [main, ...rest] = await Promise.all(found);
  const others = rest.flatMap((login) => (login ? [[login.serveraddress, login] as const] : []));
  if (!main && others.length === 0) return {};
  const json = { ...main, ...(others.length > 0 && { others: Object.fromEntries(others) }) };
  // Go decodes it only with its padding.
  const encoded = Buffer.from(JSON.stringify(json)).toString("base64");
  return { "X-Registry-Auth": encoded.replaceAll("+", "-").replaceAll("/", "_") };
}

/** The platforms that all images have; undefined if none is known. Throws `invalid` if they share none. */
function commonPlatforms(pins: readonly Pin[]): Platforms {
  // Registries list attestations as the platform unknown/unknown.
  const namesOf = (list: Platforms): readonly string[] =>
    (list ?? []).flatMap(({ OS, Architecture }) =>
      Architecture && OS !== "unknown" ? `${OS}/${Architecture}` : [],
    );
  const known = pins.filter(({ platforms }) => namesOf(platforms).length > 0);
  if (known.length === 0) return pins.find(({ platforms }) => platforms?.length)?.platforms;
  const common = known[0]?.platforms?.filter((one) =>
    namesOf([one]).every((name) =>
      known.every(({ platforms }) => namesOf(platforms).includes(name)),
    ),
  );
  if (namesOf(common).length > 0) return common;
  const each = known.map(
    ({ image, platforms }) => `${image.replace(/@.*/, "")} (${namesOf(platforms).join(", ")})`,
  );
  throw invalid(
    `the containers of a task run on one node, but their images have no platform in common: ${each.join(", ")}. Choose images for one platform, and give all of them in one command`,
  );
}

/**
 * The spec with other images for some containers, restricted to the platforms that all have. The spec's own platforms
 * stand for the pinned images that stay.
 */
export function withImages(
  spec: ServiceSpec,
  pinOf: (image: string, container: string) => Pin | undefined,
): ServiceSpec {
  const { Placement: placement } = spec.TaskTemplate;
  const [pins, staying]: [Pin[], Pin[]] = [[], []];
  const pinned = mapContainers(spec, (container, name) => {
    const image = imageOf(container);
    const pin = image === "" ? undefined : pinOf(image, name);
    if (pin) pins.push(pin);
    else if (image.includes("@")) staying.push({ image, platforms: placement?.Platforms });
    return pin ? withContainer(container, { Image: pin.image }) : container;
  });
  if (pins.length === 0) return spec;
  const Platforms = commonPlatforms([...pins, ...staying]);
  return withTask(pinned, { Placement: { ...placement, ...(Platforms && { Platforms }) } });
}

/**
 * Pins each image of the spec to the registry's current digest, and restricts placement to their platforms. When the
 * registry cannot be queried, it is pinned to the image that was built on a node or pushed to one under that name. Failing
 * that, the service keeps the digest that it has for this tag, or else the tag stays.
 */
export async function pinImages(
  work: PinWork,
  spec: ServiceSpec,
  { logins, before, only, onNodeImage = work.onWarning }: PinOptions,
): Promise<ServiceSpec> {
  const isAsked = (name: string): boolean => only?.includes(name) ?? true;
  const earlier = containersIn(before);
  const platforms = before?.TaskTemplate.Placement?.Platforms;
  const pins = new Map<string, Pin | undefined>();
  for (const [name, container] of containersIn(spec)) {
    const image = imageOf(container);
    if (!isAsked(name) || pins.get(image)) continue;
    const current = { image: imageOf(earlier.get(name)), platforms };
    const headers = await headersFor([image], logins);
    pins.set(image, await findPin(work, image, headers, current, onNodeImage));
  }
  return withImages(spec, (image, name) => (isAsked(name) ? pins.get(image) : undefined));
}

async function findPin(
  { api, onWarning }: PinWork,
  image: string,
  headers: Headers,
  before: Pin,
  onNodeImage: (note: string) => void,
): Promise<Pin | undefined> {
  if (image === "" || image === PROCESS_IMAGE || image.includes("@")) return undefined;
  const found = await readDistribution(api, image, headers);
  const { Descriptor, Platforms } = isSwarmError(found) ? {} : found;
  const digest = Descriptor?.digest ?? Descriptor?.Digest;
  if (digest !== undefined) {
    const platforms = (Platforms ?? []).map((platform) => ({
      Architecture: platform.architecture ?? platform.Architecture ?? "",
      OS: platform.os ?? platform.OS ?? "",
    }));
    return { image: `${image}@${digest}`, platforms };
  }
  const [tag = "", pinned] = before.image.split("@");
  const isKept = pinned !== undefined && withDefaultTag(tag) === withDefaultTag(image);
  const built = await findBuilt(api, image, isKept ? before.image : undefined);
  if (built) {
    const { ID, OS, Architecture, NodeID } = built;
    const node = await readNode(api, NodeID).then(nodeName, onCode(NodeID));
    onNodeImage(`No registry has answered for ${image}: using the image of node ${node}.`);
    return { image: `${withDefaultTag(image)}@${ID}`, platforms: [{ OS, Architecture }] };
  }
  onWarning(
    `The registry could not be queried for the digest of ${image}: ` +
      (isKept
        ? "the service keeps the one it has."
        : "each node will look it up separately, and nodes may run different versions of it.") +
      (isSwarmError(found) ? ` (${found.message})${loginAdvice(found)}` : ""),
  );
  return isKept ? before : undefined;
}

/** The server may be a Docker Engine, or the user may not list images. */
const orNothing = onCode(undefined);

/** The nodes' copies of an image. */
async function copiesOf(api: Requests, reference: string): Promise<readonly NodeImage[]> {
  return (await listImages(api, reference).catch(orNothing))?.Images ?? [];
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
  const earlier = await copiesOf(api, before);
  const pinned = pinnedId(before);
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

/** The digest that the image has in its registry now, or why the registry gave none. */
export async function registryDigest(
  api: Requests,
  image: string,
  logins: RegistryLogins,
): Promise<string | SwarmError> {
  const found = await readDistribution(api, image, await headersFor([image], logins));
  if (isSwarmError(found)) return found;
  const { digest, Digest } = found.Descriptor ?? {};
  return digest ?? Digest ?? invalid("the registry's answer has no digest");
}

async function readDistribution(
  api: Requests,
  image: string,
  headers: Headers,
): Promise<Distribution | SwarmError> {
  try {
    return await send(api, "GET /distribution/:image/json", { image, headers });
  } catch (error) {
    // Like docker's client, the command continues after any response, and stops only without one.
    if (isSwarmError(error) && error.details["errno"] === undefined) return error;
    throw error;
  }
}
