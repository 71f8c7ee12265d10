/** Builds images with the user's engine or on a node, and gives them to the swarm. */
import { randomUUID } from "node:crypto";
import { existsSync, readFileSync } from "node:fs";
import { tmpdir } from "node:os";
import { isAbsolute, join } from "node:path";
import { send, type Api } from "../../client/api.ts";
import { pushImage, type ImagePush } from "../../client/calls/images.ts";
import { listImages } from "../../client/calls/inventory.ts";
import type { Pin } from "../../contract/views/images.ts";
import { planBuilds, type BuildJob } from "../../compose/build-plan.ts";
import { optionValues, type Build } from "../../compose/build.ts";
import type { NodeImage } from "../../contract/api/data-types.ts";
import { nameIn } from "../../contract/api/image.ts";
import { buildResult } from "../../lib/build-result.ts";
import { builderOf, BUILDX_ADVICE } from "../../lib/buildkit.ts";
import { tryOr } from "../../lib/errno.ts";
import {
  failedPrecondition,
  isSwarmError,
  onCode,
  type SwarmError,
  type ErrorReason,
} from "../../lib/errors.ts";
import type { Context } from "../context.ts";
import { checkSecrets, withSecrets } from "../data/build-secrets.ts";
import { dataWorkOf } from "../data/data-work.ts";
import { buildOnNode, dockerfileOf, localNeed } from "../data/node-build.ts";
import {
  buildImage,
  isSeparateBuilder,
  ownEngine,
  ownImage,
  pushToRegistry,
} from "../data/own-docker.ts";
import { nodesPlatform, placeOf } from "./build-place.ts";
import { findTagged } from "./built-images.ts";
import { runBuilds } from "./run-builds.ts";

type Pins = ReadonlyMap<string, Pin>;

/** A build in the user's engine. */
interface Result {
  readonly upload: NonNullable<ImagePush["upload"]>;
  /** The image's possible IDs. One is the ID that the swarm uses, unless the builder has reported only the engine's. */
  readonly ids: readonly string[];
}

/** The user's `docker`. */
interface Local {
  readonly builder: Awaited<ReturnType<typeof builderOf>>;
  /** Whether `DOCKER_BUILDKIT` has chosen the legacy builder. */
  readonly isOff: boolean;
  readonly contextName: string | undefined;
}

export interface BuildRequest {
  readonly builds: readonly Build[];
  /** All builds of the project. A node also builds those that are base images of `builds`. */
  readonly project: readonly Build[];
  /** An additional tag on the node for some images, by the image's name. */
  readonly secondNames: ReadonlyMap<string, string>;
  /** Those of `builds` that also go to their registries, from the user's engine. @default none */
  readonly pushed?: readonly Build[];
}

interface Order {
  readonly api: Api;
  readonly jobs: readonly BuildJob[];
  /** The images that the swarm gets, each with its second name if it has one. */
  readonly names: ReadonlyMap<string, string | undefined>;
  readonly pushed: readonly Build[];
  /** The platform for builds that name none. */
  readonly platform: string | undefined;
}

function refusal({ image }: Build, why: string, reason?: ErrorReason): SwarmError {
  return failedPrecondition(`${image} was not built, so nothing was deployed: ${why}`, {
    details: reason ? { reason } : {},
  });
}

function readDockerfile(build: Build): string | undefined {
  if (!isAbsolute(build.context)) return undefined;
  const path = join(build.context, dockerfileOf(build));
  return tryOr(() => readFileSync(path, "utf8"), undefined, "ENOENT", "ENOTDIR", "EISDIR");
}

function withPlatform(build: Build, fallback: string | undefined): Build {
  const platform = build.platform ?? fallback;
  if (!platform || optionValues(build, "platform").length > 0) return build;
  return { ...build, options: [...build.options, `--platform=${platform}`] };
}

/**
 * Throws if the name of a base image no longer leads to an image of these jobs. `FROM` goes by name, so another build in
 * the same engine may have put its own code under a dependent image.
 */
async function checkBases(
  jobs: readonly BuildJob[],
  isOwn: (name: string) => Promise<boolean>,
): Promise<void> {
  for (const name of new Set(jobs.flatMap(({ bases }) => bases)))
    if (!(await isOwn(name)))
      throw failedPrecondition(
        `nothing was deployed, because another command has replaced or removed the base image ${name} during the build. Try again when that has ended`,
      );
}

/** Uploads each image to one node. Other nodes fetch it when they need it. Further tags of an image send no data. */
async function distribute(
  { api, names }: Order,
  results: ReadonlyMap<string, Result>,
  context: Context,
): Promise<Pins> {
  const pins = new Map<string, Pin>();
  const sent = new Set<string>();
  using work = dataWorkOf(api, context, {});
  const silent = { ...work, onProgress: (): void => {} };
  for (const [name, second] of names) {
    const result = results.get(name);
    if (!result)
      throw failedPrecondition(
        `your engine does not have the new build of ${name}: another command has replaced it, or the builder has not loaded it. Try again, if need be after: docker buildx use default`,
      );
    const { upload, ids } = result;
    // Skip the push if the swarm has the image, since a push needs a new connection. An image with a second tag is
    // always pushed, to renew that tag's time.
    const { built } = second ? {} : await findTagged(api, name, name);
    if (built && ids.some((id) => built.pin.image.endsWith(`@${id}`))) {
      pins.set(name, built.pin);
      continue;
    }
    const { ID, OS, Architecture } = upload.image;
    const image = await pushImage(sent.has(ID) ? silent : work, { name, upload, toOneNode: true });
    sent.add(ID);
    if (second) await pushImage(silent, { name: second, upload, toOneNode: true });
    pins.set(name, { image, platforms: [{ OS, Architecture }] });
  }
  return pins;
}

/**
 * The name of the build's `DOCKERFILE.dockerignore`, if it exists. The legacy builder ignores that file, and would
 * copy what it excludes.
 */
function ownIgnoreFile(build: Build): string | undefined {
  const name = `${dockerfileOf(build)}.dockerignore`;
  return isAbsolute(build.context) && existsSync(join(build.context, name)) ? name : undefined;
}

async function makeHere(order: Order, local: Local, context: Context): Promise<Pins> {
  const { env } = context;
  const { builder, isOff, contextName } = local;
  for (const { build, bases, needsBuildKit = ownIgnoreFile(build) } of order.jobs) {
    if (builder === "legacy" && needsBuildKit)
      throw refusal(
        build,
        `it needs BuildKit for ${needsBuildKit}, and your docker uses the legacy builder. Next: ${isOff ? "unset DOCKER_BUILDKIT" : BUILDX_ADVICE}`,
        "unfit-builder",
      );
    const name = optionValues(build, "builder").at(-1) ?? env["BUILDX_BUILDER"];
    if (builder === "buildx" && name && bases[0] && (await isSeparateBuilder(name, context)))
      throw refusal(
        build,
        `the builder ${name} would take ${bases[0]} from a registry, and not from this build. Omit --builder, and unset BUILDX_BUILDER`,
        "unfit-builder",
      );
  }
  const own =
    builder === "legacy" ? context : { ...context, env: { ...env, DOCKER_BUILDKIT: "1" } };
  // Without `--load`, a separate builder keeps its result, and the engine's older image would be released.
  const load = builder === "buildx" ? ["--load"] : [];
  const results = new Map<string, Result>();
  const made = new Set<string>();
  await runBuilds(order.jobs, own, async ({ build, images, bases }, inner, log) => {
    inner.err.write(`Building ${images.join(", ")}\n`);
    const whole = withSecrets(withPlatform(build, order.platform), "here");
    using result = buildResult(join(tmpdir(), `skep-${randomUUID()}`), builder === "buildx");
    // After `docker buildx install`, docker would use the selected builder, which may not see base images in the engine.
    const isInside = builder === "buildx" && bases.length > 0 && !env["BUILDX_BUILDER"];
    const settings = { ...result.env, ...(isInside && { BUILDX_BUILDER: contextName }) };
    const options = [...whole.options, ...result.options, ...load];
    await buildImage({ ...whole, options }, { ...inner, env: { ...inner.env, ...settings } }, log);
    const ids = result.ids();
    const upload = await ownImage(build.image, inner, ids.length > 0 ? ids : [build.image]);
    if (!upload) return;
    made.add(upload.image.ID);
    for (const image of images) results.set(image, { upload, ids: [upload.image.ID, ...ids] });
  });
  await checkBases(order.jobs, async (name) =>
    made.has((await ownImage(name, context))?.image.ID ?? ""),
  );
  // Upload only after all builds have succeeded, so that the swarm never gets half a release.
  const pins = await distribute(order, results, context);
  for (const build of order.pushed)
    await pushToRegistry(build, results.get(build.image)!.upload.image.ID, context);
  return pins;
}

async function makeOnNode({ api, jobs, names, platform }: Order, context: Context): Promise<Pins> {
  for (const { build } of jobs) checkSecrets(build);
  const built = new Map<string, NodeImage>();
  const made: { readonly ID: string; readonly builder: string }[] = [];
  await runBuilds(jobs, context, async (job, inner, log) => {
    const build = withPlatform(job.build, platform);
    const image = await buildOnNode(api, { ...job, build }, inner, log);
    made.push(image);
    for (const name of job.images) if (names.has(name)) built.set(name, image);
  });
  await checkBases(jobs, async (name) => {
    const [nodes, { Images }] = await Promise.all([send(api, "GET /nodes"), listImages(api, name)]);
    return Images.some(({ ID, NodeID }) => {
      const host = nodes.find((node) => node.ID === NodeID)?.Description?.Hostname;
      return made.some((one) => one.ID === ID && one.builder === host);
    });
  });
  // Add the second tags only after all builds have succeeded, because the next deployment uses the images with those tags.
  using work = dataWorkOf(api, context, {});
  const silent = { ...work, onProgress: (): void => {} };
  const pins = new Map<string, Pin>();
  for (const [name, { ID, OS, Architecture, Layers, NodeID }] of built) {
    // A node that has the image asks for no archive.
    const archive = (): never => {
      throw failedPrecondition(`the new build of ${name} was removed from its node. Try again`);
    };
    const upload = { image: { ID, OS, Architecture, Layers }, archive };
    const second = names.get(name);
    if (second) await pushImage(silent, { name: second, upload, nodes: [NodeID], toOneNode: true });
    pins.set(name, { image: `${nameIn(name)}@${ID}`, platforms: [{ OS, Architecture }] });
  }
  return pins;
}

/**
 * Builds the images, and returns their pins (reference by image ID, and platform) by name. All builds run in one place,
 * because one may need the image of another.
 */
export async function makeImages(api: Api, request: BuildRequest, context: Context): Promise<Pins> {
  const { builds, project, secondNames, pushed = [] } = request;
  const isNeededHere = pushed.length > 0;
  if (builds.length === 0) return new Map();
  const { env, signal, err } = context;
  const jobs = planBuilds(builds, readDockerfile);
  for (const { build } of jobs) checkSecrets(build);
  const isOff = /^(?:0|f|false)$/i.test(env["DOCKER_BUILDKIT"] ?? "");
  const [engine, builder, nodes] = await Promise.all([
    ownEngine(context),
    isOff ? ("legacy" as const) : builderOf({ env, signal }),
    jobs.every(({ build }) => build.platform)
      ? []
      : send(api, "GET /nodes").catch(onCode([], "denied")),
  ]);
  const { platform, isForeign = false } = nodesPlatform(nodes, engine?.architecture) ?? {};
  // A node builds the base images too, because its image of that name may not be the user's last build.
  const nodeJobs = planBuilds(builds, readDockerfile, project);
  const bound = nodeJobs.find(({ build }) => localNeed(build))?.build;
  const hasEngine = engine !== undefined;
  const place = placeOf({ hasEngine, isForeign, isNeededHere, hasLocalNeed: bound !== undefined });
  if (place === "nowhere" && bound)
    throw refusal(
      bound,
      `a node cannot reach ${localNeed(bound)}. To build on this machine, start a Docker Engine here`,
    );
  for (const { warnings } of place === "here" ? jobs : nodeJobs)
    for (const text of warnings) err.write(`${text}\n`);
  const names = new Map(builds.map(({ image }) => [image, secondNames.get(image)]));
  const local: Local = { builder, isOff, contextName: engine?.contextName };
  const order = { api, jobs: place === "here" ? jobs : nodeJobs, names, pushed, platform };
  if (place === "here") return makeHere(order, local, context);
  if (place === "node") return makeOnNode(order, context);
  err.write(
    `The nodes have another CPU, so one of them builds. To build here, set platform: ${platform}\n`,
  );
  return makeOnNode(order, context).catch((error: unknown) => {
    if (!(error instanceof Error && isSwarmError(error.cause, "denied"))) throw error;
    err.write("Only an admin may build on a node, so this machine emulates their CPU.\n");
    return makeHere({ ...order, jobs }, local, context);
  });
}
