/** Chooses the image of each service that has `build`, and builds those that are due. */
import { send, type Api } from "../../client/api.ts";
import { imageOf, withImages, type Pin } from "../../contract/views/images.ts";
import { listServices } from "../../client/calls/services.ts";
import { recipeOf } from "../../compose/build-plan.ts";
import type { Build } from "../../compose/build.ts";
import type { Stack } from "../../compose/load.ts";
import { withImageLabels } from "../../compose/service.ts";
import { stackFilters } from "../../client/stack/stack-objects.ts";
import { containersIn } from "../../contract/api/extra-containers.ts";
import { nameIn } from "../../contract/api/image.ts";
import type { Service, ServiceSpec } from "../../contract/api/service-types.ts";
import { failedPrecondition, invalid } from "../../lib/errors.ts";
import { groupBy } from "../../lib/group-by.ts";
import type { Context } from "../context.ts";
import {
  findLost,
  findRolledBackTo,
  findTagged,
  isBehind,
  projectTag,
  usersOf,
  type Built,
} from "./built-images.ts";
import { makeImages } from "./make-images.ts";

/**
 * Which images a command builds: `all`, the `missing` ones that the swarm lacks, or `none`. `existing` builds none,
 * and a missing image is an error. `needed` is `missing` for a command that deploys no service, and so prints nothing
 * about reused images.
 */
export type Building = "all" | "missing" | "needed" | "none" | "existing";

interface Facts {
  readonly api: Api;
  readonly stack: string;
  readonly live: readonly Service[];
  /** The results of `swarm compose build`, by the images' names. */
  readonly prebuilt: ReadonlyMap<string, Built>;
  readonly context: Context;
}

/** As in Compose, an image that the file names is built only if no registry has it. */
async function isInRegistry(api: Api, { image, isNamed }: Build): Promise<boolean> {
  if (!isNamed) return false;
  return send(api, "GET /distribution/:image/json", { image }).then(
    () => true,
    () => false,
  );
}

function announced(what: string, { pin, taggedAtMs }: Built, { err }: Context): Pin {
  const time = new Date(taggedAtMs).toISOString().replace(/\.\d+/, "");
  err.write(`Using the build of ${time} for ${what}.\n`);
  return pin;
}

/** The image for a container that is not deployed: the last build, or the image that it ran last if that build was rolled back. */
async function lastGood(
  { api, stack, context }: Facts,
  { Name: service = "" }: ServiceSpec,
  container: string,
  built: Built,
): Promise<Pin> {
  const ran = await findRolledBackTo(api, stack, { service, container }, built);
  if (!ran) return announced(service, built, context);
  const { built: earlier } = await findTagged(api, ran, built.pin.image);
  // The stack's release history cannot tell a rollback from a service that was removed before the build.
  const fate = "was rolled back, or never reached it";
  context.err.write(
    earlier
      ? `Using the image that ${service} had last. A later build ${fate}.\n`
      : `WARNING: The image that ${service} had last was not found on a node. It gets a later build, which ${fate}. Next: swarm up --build\n`,
  );
  return (earlier ?? built).pin;
}

/**
 * Warns about services that have the same build but keep different images, as after a release that failed for only one
 * of them.
 */
function tellUneven({ builds = [], services }: Stack, { err }: Context): void {
  const pinned = services.filter((spec) => imageOf(spec).includes("@"));
  for (const alike of groupBy(builds, recipeOf).values()) {
    const images = new Set(alike.map(({ image }) => nameIn(image)));
    const users = pinned.filter((spec) => images.has(nameIn(imageOf(spec))));
    const names = users.map(({ Name = "" }) => Name);
    if (new Set(users.map((spec) => imageOf(spec).split("@")[1])).size > 1)
      err.write(
        `WARNING: ${names.toSorted().join(", ")} have the same build, but not the same code. Next: swarm up --build\n`,
      );
  }
}

const UNBUILT_ADVICE: Partial<Record<Building, string>> = {
  missing: "To release new code, add --build",
  existing: "To release new code, replace --no-build with --build",
  none: "A plan does not show new code, which swarm up --build would release",
};

/** Tells the user that `names` were not rebuilt from the folder's code, and how to change that. */
function tellUnbuilt(
  what: string,
  names: readonly string[],
  building: Building,
  context: Context,
): void {
  if (names.length === 0 || context.isQuiet) return;
  const advice = UNBUILT_ADVICE[building];
  if (advice) context.err.write(`${what} ${names.toSorted().join(", ")}. ${advice}.\n`);
}

async function findPrebuilt(
  api: Api,
  { name, builds = [], compose }: Stack,
  building: Building,
  { err }: Context,
): Promise<ReadonlyMap<string, Built>> {
  const prebuilt = new Map<string, Built>();
  const images = [...new Set(compose ? builds.map(({ image }) => image) : [])];
  const lookups = images.map(async (image) => {
    const { built, isPartial } = await findTagged(api, projectTag(name, image), image);
    if (built) prebuilt.set(image, built);
    return isPartial;
  });
  if ((await Promise.all(lookups)).includes(true) && building !== "all")
    err.write("A node has not answered. If only it has your last build, add --build.\n");
  return prebuilt;
}

/**
 * The known image for each container whose image is in `images`: the deployed build, unless `swarm compose build` has
 * made a newer one.
 */
async function knownPins(
  facts: Facts,
  spec: ServiceSpec,
  images: ReadonlySet<string>,
): Promise<Map<string, Pin | undefined>> {
  const { api, live, prebuilt, context } = facts;
  const pins = new Map<string, Pin | undefined>();
  for (const [name, container] of containersIn(spec)) {
    const image = imageOf(container);
    if (!images.has(image)) continue;
    const users = usersOf(live, image);
    const user =
      users.find((one) => one.service.Spec.Name === spec.Name && one.container === name) ??
      users.find(({ pin }) => pin);
    const built = prebuilt.get(image);
    if (built && !user) pins.set(name, await lastGood(facts, spec, name, built));
    else if (built && user && (await isBehind(api, user, built)))
      pins.set(name, announced(spec.Name ?? "", built, context));
    else pins.set(name, user?.pin);
  }
  return pins;
}

type KnownPins = ReadonlyMap<ServiceSpec, Map<string, Pin | undefined>>;

/** Removes from `known` the pins of images that no node has any more. Returns the names of those images. */
async function unpinLost({ api, context }: Facts, known: KnownPins): Promise<ReadonlySet<string>> {
  const pins = [...known.values()].flatMap((own) => [...own.values()]);
  const lost = await findLost(api, new Set(pins.flatMap((pin) => pin?.image ?? [])));
  const names = new Set<string>();
  for (const [spec, own] of known)
    for (const [name, container] of containersIn(spec)) {
      if (!lost.has(own.get(name)?.image ?? "")) continue;
      own.delete(name);
      names.add(imageOf(container));
      context.err.write(`No node has the image of ${spec.Name} any more, so it needs a new one.\n`);
    }
  return names;
}

/** The images that were `found` on a node and those that were `made` now, by name. */
interface Obtained {
  readonly found: ReadonlyMap<string, Built>;
  readonly made: ReadonlyMap<string, Pin>;
}

/**
 * Gets the images of `builds` that no registry has: the image that a node has under that name, or else a new build. A
 * `lost` image is always rebuilt, since a node's image of that name is another build and may be much older.
 */
async function obtain(
  facts: Facts,
  stack: Stack,
  { builds, lost }: { readonly builds: readonly Build[]; readonly lost: ReadonlySet<string> },
  building: Building,
): Promise<Obtained> {
  const { api, prebuilt, context } = facts;
  const found = new Map<string, Built>();
  const pulled = new Set<string>();
  const due = building === "all" ? [...builds] : [];
  for (const build of building === "all" ? [] : builds) {
    const { image } = build;
    if (found.has(image) || pulled.has(image)) continue;
    if (await isInRegistry(api, build)) {
      pulled.add(image);
      continue;
    }
    const { built } = lost.has(image) ? {} : await findTagged(api, image, image);
    if (built) found.set(image, built);
    else due.push(build);
  }
  tellUnbuilt("Using the registry's image", [...pulled], building, context);
  if (building === "existing" && due[0])
    throw failedPrecondition(
      `the image ${due[0].image} has not been built yet. Next: swarm compose build`,
    );
  if (building === "none") {
    for (const { image } of due)
      context.err.write(`The image ${image} has not been built yet. swarm up builds it.\n`);
    return { found, made: new Map() };
  }
  // Move the project's tag (the second tag that `swarm compose build` gives an image) to the new build. Otherwise a
  // deployment after `swarm down` would return to the older build.
  const tags = new Map([...prebuilt.keys()].map((image) => [image, projectTag(stack.name, image)]));
  const request = {
    builds: due,
    project: stack.allBuilds ?? stack.builds ?? [],
    secondNames: tags,
  };
  return { found, made: await makeImages(api, request, context) };
}

/** Returns the stack with its services pinned to their built images. */
export async function buildStack(
  api: Api,
  stack: Stack,
  building: Building,
  context: Context,
): Promise<Stack> {
  const { builds = [] } = stack;
  if (builds.length === 0 && !stack.compose)
    throw invalid(`no service of ${stack.name} has build: omit --build`);
  const isAll = building === "all";
  const live = isAll ? [] : await listServices(api, stackFilters(stack.name), false);
  const prebuilt = await findPrebuilt(api, stack, building, context);
  const facts = { api, stack: stack.name, live, prebuilt, context };
  const images = new Set(isAll ? [] : builds.map(({ image }) => image));
  const known = new Map<ServiceSpec, Map<string, Pin | undefined>>();
  for (const spec of stack.services) known.set(spec, await knownPins(facts, spec, images));
  const lost = building === "none" ? new Set<string>() : await unpinLost(facts, known);
  const lacking = new Set<string>();
  for (const [spec, own] of known)
    for (const [name, container] of containersIn(spec))
      if (!own.get(name)) lacking.add(imageOf(container));
  const wanted = builds.filter(({ image }) => isAll || lacking.has(image));
  const { found, made } = await obtain(facts, stack, { builds: wanted, lost }, building);
  const deployedPins = new Set(
    [...images].flatMap((image) => usersOf(live, image)).map(({ pin }) => pin?.image),
  );
  const announcedPins = new Set([...prebuilt.values()].map(({ pin }) => pin));
  const kept = [...known].flatMap(([{ Name = "" }, own]) =>
    [...own.values()].some((pin) => pin && deployedPins.has(pin.image) && !announcedPins.has(pin))
      ? Name
      : [],
  );
  tellUnbuilt("Keeping the image of", kept, building, context);
  for (const [spec, own] of known)
    for (const [name, container] of containersIn(spec)) {
      const built = found.get(imageOf(container));
      if (built && !own.get(name)) own.set(name, await lastGood(facts, spec, name, built));
    }
  const services = stack.services.map((spec) =>
    withImageLabels(
      withImages(spec, (image, name) => known.get(spec)?.get(name) ?? made.get(image)),
    ),
  );
  if (building === "missing") tellUneven({ ...stack, services }, context);
  return { ...stack, services };
}
