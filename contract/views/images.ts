/** The images of a service's containers, and the logins for them. */
import { invalid } from "../../lib/errors.ts";
import { containersIn, mapContainers, withContainer, withTask } from "../api/extra-containers.ts";
import { PROCESS_IMAGE, registryOf } from "../api/image.ts";
import type { Placement, ServiceSpec } from "../api/service-types.ts";
import type { RegistryLogin } from "../api/stack-types.ts";

type Platforms = Placement["Platforms"];

/** An image, and its platforms if they are known. */
export interface Pin {
  readonly image: string;
  readonly platforms?: Platforms;
}

/** The image of a container. Empty for an init step that has the main one's. */
export const imageOf = (spec: ServiceSpec | undefined): string =>
  spec?.TaskTemplate.ContainerSpec?.Image ?? "";

/** The images of all containers, the main one first. */
export function imagesIn(spec: ServiceSpec): readonly string[] {
  return [...containersIn(spec).values()].map(imageOf).filter(Boolean);
}

/** The image that a container has, with the platforms of its service. */
export function deployedPin(spec: ServiceSpec | undefined, container: string): Pin {
  const platforms = spec?.TaskTemplate.Placement?.Platforms;
  return { image: imageOf(containersIn(spec).get(container)), platforms };
}

export function registriesOf(images: readonly string[]): readonly string[] {
  return images[0] === PROCESS_IMAGE ? [] : [...new Set(images.map(registryOf))];
}

/** The value of `X-Registry-Auth`: the login for the first image, and under `others` those for other registries. */
export function registryAuth(
  images: readonly string[],
  logins: ReadonlyMap<string, RegistryLogin | undefined>,
): string | undefined {
  const [main, ...rest] = registriesOf(images).map((serveraddress) => {
    const login = logins.get(serveraddress);
    return login && { ...login, serveraddress };
  });
  const others = rest.flatMap((login) => (login ? [[login.serveraddress, login] as const] : []));
  if (!main && others.length === 0) return undefined;
  const json = { ...main, ...(others.length > 0 && { others: Object.fromEntries(others) }) };
  // Go decodes it only with its padding.
  const encoded = Buffer.from(JSON.stringify(json)).toString("base64");
  return encoded.replaceAll("+", "-").replaceAll("/", "_");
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
