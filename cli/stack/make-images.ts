/** Builds images with the user's engine, or else on a node, and gives them to the swarm. */
import type { Api } from "../../client/api.ts";
import { pushImage } from "../../client/calls/images.ts";
import type { Pin } from "../../client/calls/pin-image.ts";
import type { Build } from "../../client/compose/build.ts";
import { failedPrecondition } from "../../lib/errors.ts";
import type { Context } from "../context.ts";
import { dataWorkOf } from "../data/data-work.ts";
import { buildOnNode } from "../data/node-build.ts";
import { buildImage, hasOwnEngine, ownImage } from "../data/own-docker.ts";

/** Gives one node the image. The others fetch it when they need it. */
async function distribute(
  api: Api,
  name: string,
  second: string | undefined,
  context: Context,
): Promise<Pin> {
  const upload = await ownImage(name, context);
  if (!upload)
    throw failedPrecondition(
      `the builder has not loaded ${name} into your engine. Next: docker buildx use default`,
    );
  using work = dataWorkOf(api, context, {});
  const pinned = await pushImage(work, { name, upload, toOneNode: true });
  if (second)
    await pushImage({ ...work, onProgress: () => {} }, { name: second, upload, toOneNode: true });
  const { OS, Architecture } = upload.image;
  return { image: pinned, platforms: [{ OS, Architecture }] };
}

/**
 * Returns the pins by the images' names.
 * @param secondNames further names on the node, by the same
 */
export async function makeImages(
  api: Api,
  builds: readonly Build[],
  secondNames: ReadonlyMap<string, string>,
  context: Context,
): Promise<ReadonlyMap<string, Pin>> {
  const pins = new Map<string, Pin>();
  if (builds.length > 0 && !(await hasOwnEngine(context))) {
    for (const build of builds) {
      const second = secondNames.get(build.image);
      const options = [...build.options, ...(second ? [`--tag=${second}`] : [])];
      pins.set(build.image, await buildOnNode(api, { ...build, options }, context));
    }
    return pins;
  }
  for (const build of builds) await buildImage(build, context);
  for (const name of new Set(builds.map(({ image }) => image)))
    pins.set(name, await distribute(api, name, secondNames.get(name), context));
  return pins;
}
