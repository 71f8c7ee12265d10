/** Which image `swarm proxy enable` gives the proxy. */
import { listImages } from "../../client/calls/inventory.ts";
import { pinImages } from "../../client/calls/pin-image.ts";
import { imageOf } from "../../contract/views/images.ts";
import { tasksOf } from "../../client/calls/tasks.ts";
import { isServing } from "../../client/views/choose-task.ts";
import type { Work } from "../../client/work.ts";
import type { Service } from "../../contract/api/service-types.ts";
import { CADDY_IMAGE } from "../../contract/sites/caddy-image.ts";
import { onCode } from "../../lib/errors.ts";

/** What swarms without a registry may have loaded onto their nodes instead of the tested image. */
const ANY_CADDY = "caddy:2";

export function isDefaultImage(image: string): boolean {
  return [CADDY_IMAGE, ANY_CADDY].includes(image.replace(/@.*/, ""));
}

async function pinned(work: Work, Image: string): Promise<string> {
  return imageOf(await pinImages(work, { TaskTemplate: { ContainerSpec: { Image } } }, {}));
}

async function defaultImage(work: Work): Promise<string> {
  const warnings: string[] = [];
  const tested = await pinned({ ...work, onWarning: (text) => warnings.push(text) }, CADDY_IMAGE);
  const isOnNode = async (): Promise<boolean> =>
    Boolean((await listImages(work.api, CADDY_IMAGE).catch(onCode(undefined)))?.Images.length);
  if (tested.includes("@") || (await isOnNode())) {
    for (const text of warnings) work.onWarning(text);
    return tested;
  }
  work.onWarning(
    `Skep is tested with ${CADDY_IMAGE}, which was found neither in its registry nor on a node: using ${ANY_CADDY}. To change that later: swarm proxy enable --image ${CADDY_IMAGE}`,
  );
  return pinned(work, ANY_CADDY);
}

/**
 * The image for the proxy service. A new digest replaces its tasks, so one is looked up only for a new service, if the
 * user has `named` an image, or if the service has a default image and none of its tasks is serving.
 */
export async function proxyImage(
  work: Work,
  named: string | undefined,
  live: Service | undefined,
): Promise<string> {
  if (named) return pinned(work, named);
  if (!live) return defaultImage(work);
  const image = imageOf(live.Spec);
  const isKept = !isDefaultImage(image) || (await tasksOf(work.api, live.ID)).some(isServing);
  return isKept ? image : defaultImage(work);
}
