/** Asks the engines and the registries for the images of a swarm's services. It changes nothing. */
import { send, ifFound, type Api } from "../api.ts";
import { listImages } from "../calls/inventory.ts";
import { registryHeaders, type RegistryLogins } from "../calls/pin-image.ts";
import { imageOf } from "../../contract/views/images.ts";
import { forEach } from "../hosts/each.ts";
import { about } from "../hosts/until.ts";
import {
  aliasTag,
  copyTag,
  listedName,
  nameIn,
  pinnedId,
  PROCESS_IMAGE,
} from "../../contract/api/image.ts";
import type { ServiceSpec } from "../../contract/api/service-types.ts";
import { isSwarmError } from "../../lib/errors.ts";
import type { ImageFacts, ImageOnHost } from "./core/images.ts";
import type { MovedService } from "./core/snapshot.ts";
import type { InspectedImage } from "../../contract/api/engine-types.ts";

/** Undefined if the engine does not have it. */
export async function inspectImage(
  engine: Api,
  reference: string,
): Promise<InspectedImage | undefined> {
  return ifFound(send(engine, "GET /images/:image/json", { image: reference }));
}

/**
 * The other names by which an engine may know an image. An image that Skep has copied between nodes lacks the original
 * tag. With containerd's image store its id also differs from the pinned one, and only Skep knows that id. If Skep does
 * not answer, the tags that it gives to its copies can still be tried.
 */
async function otherNamesOf(reference: string, skep: Api): Promise<readonly string[]> {
  const pinned = pinnedId(reference);
  const name = nameIn(reference);
  const found = await listImages(skep, reference).catch((error: unknown) => {
    if (!isSwarmError(error) || error.code === "cancelled") throw error;
  });
  const copies = found?.Images ?? [];
  const unnamed = copies.filter(({ Tags }) => !Tags.includes(listedName(reference)));
  if (pinned === undefined) return unnamed.map(({ ID, EngineID }) => EngineID ?? ID);
  const tags = name === "" ? [] : [copyTag(name, pinned), aliasTag(name, pinned)];
  return [...new Set([pinned, ...copies.flatMap(({ EngineID }) => EngineID ?? []), ...tags])];
}

async function readEngine(
  hostname: string,
  engine: Api,
  references: ReadonlyMap<string, readonly string[]>,
): Promise<ReadonlyMap<string, ImageOnHost>> {
  const { Arch: architecture = "" } = await send(engine, "GET /version");
  const images = new Map<string, ImageOnHost>();
  for (const [reference, otherNames] of references) {
    const named = await inspectImage(engine, reference);
    let found = named;
    for (const other of otherNames) found ??= await inspectImage(engine, other);
    const id = found?.Id ?? "";
    const digests = found?.RepoDigests ?? [];
    images.set(reference, { hostname, architecture, id, digests, isNamed: named !== undefined });
  }
  return images;
}

async function isServed(
  engine: Api,
  spec: ServiceSpec,
  logins: RegistryLogins | undefined,
): Promise<boolean> {
  const headers = await registryHeaders(spec, logins);
  try {
    await send(engine, "GET /distribution/:image/json", { image: imageOf(spec), headers });
    return true;
  } catch (error) {
    if (isSwarmError(error) && error.code !== "cancelled") return false;
    throw error;
  }
}

/** The facts of each image that `services` name. `engines` are by host name. */
export async function readImages(
  services: readonly MovedService[],
  { skep, engines }: { readonly skep: Api; readonly engines: ReadonlyMap<string, Api> },
  logins: RegistryLogins | undefined,
  signal: AbortSignal,
): Promise<readonly ImageFacts[]> {
  const specs = new Map(services.map(({ spec }) => [imageOf(spec), spec]));
  for (const none of ["", PROCESS_IMAGE]) specs.delete(none);
  const references = new Map<string, readonly string[]>();
  for (const reference of specs.keys())
    references.set(reference, await otherNamesOf(reference, skep));
  const found = await forEach([...engines], signal, ([hostname, engine]) =>
    about(hostname, readEngine(hostname, engine, references)),
  );
  return forEach([...specs], signal, async ([reference, spec]): Promise<ImageFacts> => {
    const users = services.filter((service) => imageOf(service.spec) === reference);
    const hosts = found.flatMap((images) => images.get(reference) ?? []);
    const puller = engines.get(hosts.find(({ isNamed }) => !isNamed)?.hostname ?? "");
    // Whether the reference pins an image id, which no registry serves. That is certain if it equals the id of an image
    // without registry digests.
    const isId = hosts.some(
      ({ id, digests }) => id === pinnedId(reference) && digests.length === 0,
    );
    return {
      reference,
      services: users.map(({ name }) => name),
      runningOn: users.flatMap(({ runningOn }) => runningOn),
      hosts,
      isPullable: puller !== undefined && !isId && (await isServed(puller, spec, logins)),
    };
  });
}
