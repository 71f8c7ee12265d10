import { send, type Api } from "../../client/api.ts";
import { pushImage } from "../../client/calls/images.ts";
import { imageOf, withImages, type Pin } from "../../client/calls/pin-image.ts";
import { listServices } from "../../client/calls/services.ts";
import type { Build } from "../../client/compose/build.ts";
import type { Stack } from "../../client/compose/load.ts";
import { imageLabel, withImageLabels } from "../../client/compose/service.ts";
import { stackFilters } from "../../client/stack/stack-objects.ts";
import { containersIn } from "../../contract/api/extra-containers.ts";
import { withDefaultTag } from "../../contract/api/image.ts";
import { failedPrecondition, invalid } from "../../lib/errors.ts";
import type { Context } from "../context.ts";
import { dataWorkOf } from "../data/data-work.ts";
import { buildOnNode } from "../data/node-build.ts";
import { buildImage, hasOwnEngine, ownImage } from "../data/own-docker.ts";

/** What a command may build: every image, those that the swarm lacks, or none. */
export type Building = "all" | "missing" | "none";

/** Gives one node the image. The others fetch it when they need it. */
async function distribute(api: Api, name: string, context: Context): Promise<Pin> {
  const upload = await ownImage(name, context);
  if (!upload)
    throw failedPrecondition(
      `the builder has not loaded ${name} into your engine. Next: docker buildx use default`,
    );
  using work = dataWorkOf(api, context, {});
  const pinned = await pushImage(work, { name, upload, toOneNode: true });
  const { OS, Architecture } = upload.image;
  return { image: pinned, platforms: [{ OS, Architecture }] };
}

/** The images that the stack's services run, by their names. */
async function deployedPins(api: Api, stack: string): Promise<Map<string, Pin>> {
  const pins = new Map<string, Pin>();
  for (const { Spec } of await listServices(api, stackFilters(stack), false))
    for (const [name, container] of containersIn(Spec)) {
      // The label of an image that was built has its digest.
      const image = Spec.Labels?.[imageLabel(name)]?.includes("@") ? imageOf(container) : "";
      const pin = { image, platforms: Spec.TaskTemplate.Placement?.Platforms };
      if (image !== "") pins.set(withDefaultTag(image.replace(/@.*/, "")), pin);
    }
  return pins;
}

/** As in Compose, an image that the file names is built only if no registry has it. */
async function isInRegistry(api: Api, { image, isNamed }: Build): Promise<boolean> {
  if (!isNamed) return false;
  return send(api, "GET /distribution/:image/json", { image }).then(
    () => true,
    () => false,
  );
}

/** Builds images of the stack and sends them to the swarm. Returns the stack with its services pinned to them, or to the deployed ones. */
export async function buildStack(
  api: Api,
  stack: Stack,
  building: Building,
  context: Context,
): Promise<Stack> {
  const { builds = [] } = stack;
  if (builds.length === 0 && !stack.compose)
    throw invalid(`no service of ${stack.name} has build: omit --build`);
  const deployed =
    building === "all" ? new Map<string, Pin>() : await deployedPins(api, stack.name);
  const pins = new Map(builds.map(({ image }) => [image, deployed.get(withDefaultTag(image))]));
  const due: Build[] = [];
  for (const build of builds.filter(({ image }) => !pins.get(image)))
    if (building === "all" || !(await isInRegistry(api, build))) due.push(build);
  if (building === "none")
    for (const { image } of due)
      context.err.write(`The image ${image} has not been built yet. swarm up builds it.\n`);
  else if (due.length > 0 && !(await hasOwnEngine(context)))
    for (const build of due) pins.set(build.image, await buildOnNode(api, build, context));
  else {
    for (const build of due) await buildImage(build, context);
    for (const name of new Set(due.map(({ image }) => image)))
      pins.set(name, await distribute(api, name, context));
  }
  const services = stack.services.map((spec) =>
    withImageLabels(withImages(spec, (image) => pins.get(image))),
  );
  return { ...stack, services };
}
