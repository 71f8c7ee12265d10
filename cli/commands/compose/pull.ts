import type { Api } from "../../../client/api.ts";
import { registryDigest } from "../../../client/calls/pin-image.ts";
import { imageOf } from "../../../contract/views/images.ts";
import { containersIn } from "../../../contract/api/extra-containers.ts";
import { nameIn, pinnedId, PROCESS_IMAGE } from "../../../contract/api/image.ts";
import { failedPrecondition, isSwarmError, type SwarmError } from "../../../lib/errors.ts";
import type { SwarmCommand } from "../../command.ts";
import { selectImages, type ServiceImage } from "../../compose/selected-images.ts";
import type { Context } from "../../context.ts";
import { boolFlag, choiceFlag } from "../../flags/option.ts";
import { printable } from "../../render/printable.ts";
import { readLogins } from "../../service/registry-logins.ts";
import { findTagged, usersOf } from "../../stack/built-images.ts";

interface Flags {
  readonly ignoreBuildable?: boolean;
  readonly ignorePullFailures?: boolean;
  readonly includeDeps?: boolean;
  readonly policy?: string;
  readonly quiet?: boolean;
}

/** What the service runs under the name of that image; empty if nothing. */
function deployedImage({ service: { deployed, container }, image }: ServiceImage): string {
  const running = imageOf(containersIn(deployed?.Spec).get(container));
  return running !== "" && nameIn(running) === nameIn(image) ? running : "";
}

/** Why no registry is asked; undefined if one is. */
async function skipReason(api: Api, one: ServiceImage, flags: Flags): Promise<string | undefined> {
  const { image, build } = one;
  if (image === PROCESS_IMAGE || (build && !build.isNamed)) return "it has no image to pull";
  if (build && flags.ignoreBuildable) return "its image can be built";
  if (flags.policy !== "missing") return undefined;
  const isThere = deployedImage(one) !== "" || (await findTagged(api, image, image)).built;
  return isThere ? "the swarm has its image" : undefined;
}

function comparison(one: ServiceImage, digest: string): string {
  const { service, image, build } = one;
  const running = deployedImage(one);
  if (running === "") return "exists, and is not deployed yet";
  if (pinnedId(running) === digest) return "is up to date";
  const users = usersOf(service.deployed ? [service.deployed] : [], image);
  if (build && users.some(({ container, pin }) => container === service.container && pin))
    return "exists, but swarm up keeps the build that is deployed";
  return pinnedId(running) ? "has changed" : "exists, and the service is not pinned to a version";
}

async function pull(
  command: SwarmCommand,
  keys: readonly string[],
  flags: Flags,
  context: Context,
): Promise<void> {
  const { api, images } = await selectImages(command, keys, flags.includeDeps ?? false, context);
  // Public images need no login, so a missing one is not worth a warning.
  const logins = await readLogins({ ...context, err: { ...context.err, write: () => {} } });
  const warn = (text: string): void => context.err.write(`${printable(text)}\n`);
  const say = flags.quiet ? () => {} : warn;
  const digests = new Map<string, string | SwarmError>();
  const failed: ServiceImage[] = [];
  // A failure does not hide the results of the other images.
  for (const one of images) {
    const { service, image } = one;
    const reason = await skipReason(api, one, flags);
    if (reason) {
      say(`${service.key}: skipped, because ${reason}`);
      continue;
    }
    const digest = digests.get(image) ?? (await registryDigest(api, image, logins));
    digests.set(image, digest);
    if (isSwarmError(digest)) {
      failed.push(one);
      warn(`${service.key}: ${image} cannot be pulled: ${digest.message}`);
    } else say(`${service.key}: ${image} ${comparison(one, digest)}`);
  }
  if ([...digests.values()].some((digest) => !isSwarmError(digest)))
    say("Nothing was downloaded yet. swarm up lets the nodes pull the images, and deploys them.");
  const buildable = failed.flatMap(({ service, build }) => (build ? service.key : []));
  if (buildable.length > 0)
    warn(`Some images must be built from source: swarm compose build ${buildable.join(" ")}`);
  if (failed.length > 0 && !flags.ignorePullFailures)
    throw failedPrecondition(
      `the images of ${failed.map(({ service }) => service.key).join(", ")} cannot be pulled. Check their names, and docker login`,
      { details: { reason: "pull-failed" } },
    );
}

/** `swarm compose pull`: looks the images up. A node pulls an image only for a task, before the old one stops. */
export function addComposePull(command: SwarmCommand, context: Context): void {
  command
    .argument("[SERVICE...]")
    .addOptions(
      boolFlag("ignore-buildable", "Skip the images that can be built"),
      boolFlag("ignore-pull-failures", "Exit with 0 even if an image cannot be pulled"),
      boolFlag("include-deps", "Include the services that the named ones depend on"),
      choiceFlag("policy", 'With "missing", skip the images that the swarm has', [
        "always",
        "missing",
      ]),
      boolFlag("q,quiet", "Print only failures"),
    )
    .action((keys: readonly string[], flags: Flags) => pull(command, keys, flags, context));
}
