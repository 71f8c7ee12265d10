import { containersIn } from "../../contract/api/extra-containers.ts";
import type { ServiceSpec } from "../../contract/api/service-types.ts";
import type { RegistryLogin } from "../../contract/api/stack-types.ts";
import { findPin, type ImageSources } from "../../contract/find-pin.ts";
import {
  deployedPin,
  imageOf,
  imagesIn,
  registriesOf,
  registryAuth,
  withImages,
  type Pin,
} from "../../contract/views/images.ts";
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
}

type Headers = Readonly<Record<string, string>>;
type PinWork = Pick<Work, "onWarning"> & { readonly api: Requests };

/** The header with the login for the main image, and under `others` those for other registries; none without any. */
export function registryHeaders(
  spec: ServiceSpec,
  logins: RegistryLogins | undefined,
): Promise<Headers> {
  return headersFor(imagesIn(spec), logins);
}

async function headersFor(
  images: readonly string[],
  logins: RegistryLogins | undefined,
): Promise<Headers> {
  const found = registriesOf(images).map(async (one) => [one, await logins?.(one)] as const);
  const auth = registryAuth(images, new Map(await Promise.all(found)));
  return auth ? { "X-Registry-Auth": auth } : {};
}

/** Pins each image of the spec as {@link findPin} says, and restricts placement to their platforms. */
export async function pinImages(
  { api, onWarning }: PinWork,
  spec: ServiceSpec,
  { logins, before, only }: PinOptions,
): Promise<ServiceSpec> {
  // The server may be a Docker Engine, or the user may not list images.
  const sources: ImageSources = {
    distribution: async (image) => readDistribution(api, image, await headersFor([image], logins)),
    copies: (reference) => listImages(api, reference).then(({ Images }) => Images, onCode([])),
    kept: () => send(api, "GET /skep/v1/images/kept").catch(onCode([])),
    nodeName: (id) => readNode(api, id).then(nodeName, onCode(id)),
  };
  const isAsked = (name: string): boolean => only?.includes(name) ?? true;
  const pins = new Map<string, Pin | undefined>();
  for (const [name, container] of containersIn(spec)) {
    const image = imageOf(container);
    if (!isAsked(name) || pins.get(image)) continue;
    const { pin, note, warning } = await findPin(sources, image, deployedPin(before, name));
    if (note) onWarning(note);
    if (warning) onWarning(warning);
    pins.set(image, pin);
  }
  return withImages(spec, (image, name) => (isAsked(name) ? pins.get(image) : undefined));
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
