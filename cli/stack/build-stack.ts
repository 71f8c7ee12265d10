import type { Api } from "../../client/api.ts";
import { pushImage } from "../../client/calls/images.ts";
import { withImages, type Pin } from "../../client/calls/pin-image.ts";
import type { Stack } from "../../client/compose/load.ts";
import { withImageLabels } from "../../client/compose/service.ts";
import { SwarmError } from "../../lib/errors.ts";
import type { Context } from "../context.ts";
import { dataWorkOf } from "../data/data-work.ts";
import { buildImage, ownImage } from "../data/own-docker.ts";

/** Gives one node the image. The others fetch it when they need it. */
async function distribute(api: Api, name: string, context: Context): Promise<Pin> {
  const upload = await ownImage(name, context);
  if (!upload)
    throw new SwarmError(
      "failed-precondition",
      `the builder has not loaded ${name} into your engine. Next: docker buildx use default`,
    );
  using work = dataWorkOf(api, context, {});
  const pinned = await pushImage(work, { name, upload, toOneNode: true });
  const { OS, Architecture } = upload.image;
  return { image: pinned, platforms: [{ OS, Architecture }] };
}

/** Builds the stack's images and sends them to the swarm. Returns the stack with its services pinned to them. */
export async function buildStack(api: Api, stack: Stack, context: Context): Promise<Stack> {
  const { builds = [] } = stack;
  if (builds.length === 0)
    throw new SwarmError("invalid", `no service of ${stack.name} has build: omit --build`);
  for (const build of builds) await buildImage(build, context);
  const pins = new Map<string, Pin>();
  for (const name of new Set(builds.map(({ image }) => image)))
    pins.set(name, await distribute(api, name, context));
  const services = stack.services.map((spec) =>
    withImageLabels(withImages(spec, (image) => pins.get(image))),
  );
  return { ...stack, services };
}
