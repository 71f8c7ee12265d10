/** Builds images with the user's engine or on a node, and gives them to the swarm. */
import { existsSync, readFileSync } from "node:fs";
import { isAbsolute, join } from "node:path";
import type { Api } from "../../client/api.ts";
import { pushImage } from "../../client/calls/images.ts";
import type { Pin } from "../../client/calls/pin-image.ts";
import { planBuilds, type BuildJob } from "../../client/compose/build-plan.ts";
import { optionValues, type Build } from "../../client/compose/build.ts";
import { builderOf, BUILDX_ADVICE } from "../../lib/buildkit.ts";
import { tryOr } from "../../lib/errno.ts";
import { failedPrecondition, isSwarmError, type SwarmError } from "../../lib/errors.ts";
import type { Context } from "../context.ts";
import { checkSecrets, withSecrets } from "../data/build-secrets.ts";
import { dataWorkOf } from "../data/data-work.ts";
import { buildOnNode, dockerfileOf, localNeed } from "../data/node-build.ts";
import { buildImage, isSeparateBuilder, ownArchitecture, ownImage } from "../data/own-docker.ts";
import { nodesPlatform } from "./build-platform.ts";
import { runBuilds } from "./run-builds.ts";

type Pins = ReadonlyMap<string, Pin>;

interface Order {
  readonly api: Api;
  readonly jobs: readonly BuildJob[];
  /** The images that the swarm gets, each with its second name if it has one. */
  readonly names: ReadonlyMap<string, string | undefined>;
  /** For builds that name none. */
  readonly platform: string | undefined;
}

function refusal({ image }: Build, why: string): SwarmError {
  return failedPrecondition(`${image} was not built, so nothing was deployed: ${why}`);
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

/** Gives one node each image. The others fetch it when they need it. Further names of an image send no data. */
async function distribute({ api, names }: Order, context: Context): Promise<Pins> {
  const pins = new Map<string, Pin>();
  const sent = new Set<string>();
  using work = dataWorkOf(api, context, {});
  const silent = { ...work, onProgress: (): void => {} };
  for (const [name, second] of names) {
    const upload = await ownImage(name, context, true);
    if (!upload)
      throw failedPrecondition(
        `the builder has not loaded ${name} into your engine. Next: docker buildx use default`,
      );
    const { ID, OS, Architecture } = upload.image;
    const image = await pushImage(sent.has(ID) ? silent : work, { name, upload, toOneNode: true });
    sent.add(ID);
    if (second) await pushImage(silent, { name: second, upload, toOneNode: true });
    pins.set(name, { image, platforms: [{ OS, Architecture }] });
  }
  return pins;
}

/** The legacy builder would copy what this file leaves out. For a node, the client applies it. */
function ownIgnoreFile(build: Build): string | undefined {
  const name = `${dockerfileOf(build)}.dockerignore`;
  return isAbsolute(build.context) && existsSync(join(build.context, name)) ? name : undefined;
}

async function makeHere(order: Order, context: Context): Promise<Pins> {
  const { env, signal } = context;
  const isOff = /^(?:0|f|false)$/i.test(env["DOCKER_BUILDKIT"] ?? "");
  const builder = isOff ? "legacy" : await builderOf({ env, signal });
  for (const { build, bases, needsBuildKit = ownIgnoreFile(build) } of order.jobs) {
    if (builder === "legacy" && needsBuildKit)
      throw refusal(
        build,
        `it needs BuildKit for ${needsBuildKit}, and your docker uses the legacy builder. Next: ${isOff ? "unset DOCKER_BUILDKIT" : BUILDX_ADVICE}`,
      );
    const name = optionValues(build, "builder").at(-1) ?? env["BUILDX_BUILDER"];
    if (builder === "buildx" && name && bases[0] && (await isSeparateBuilder(name, context)))
      throw refusal(
        build,
        `the builder ${name} would take ${bases[0]} from a registry, and not from this build. Omit --builder, and unset BUILDX_BUILDER`,
      );
  }
  const own =
    builder === "legacy" ? context : { ...context, env: { ...env, DOCKER_BUILDKIT: "1" } };
  // Without this, a separate builder keeps its result, and the engine's older image would be released.
  const load = builder === "buildx" ? ["--load"] : [];
  await runBuilds(order.jobs, own, ({ build, images }, inner, log) => {
    inner.err.write(`Building ${images.join(", ")}\n`);
    const whole = withSecrets(withPlatform(build, order.platform), "here");
    return buildImage({ ...whole, options: [...whole.options, ...load] }, inner, log);
  });
  // Only now, so that a failed build leaves the swarm with no half of a release.
  return distribute(order, context);
}

async function makeOnNode({ api, jobs, names, platform }: Order, context: Context): Promise<Pins> {
  const pins = new Map<string, Pin>();
  await runBuilds(jobs, context, async (job, inner, log) => {
    const tags = job.images.flatMap((image) => names.get(image) ?? []).map((one) => `--tag=${one}`);
    const options = [...job.build.options, ...tags];
    const build = withPlatform({ ...job.build, options }, platform);
    for (const [name, pin] of await buildOnNode(api, { ...job, build }, inner, log))
      if (names.has(name)) pins.set(name, pin);
  });
  return pins;
}

/**
 * Returns the pins by the images' names. All builds run in one place, because one may need the image of another.
 * @param secondNames further names on the node, by the same
 * @param isNeededHere whether the user's engine must have the images afterwards
 */
export async function makeImages(
  api: Api,
  builds: readonly Build[],
  secondNames: ReadonlyMap<string, string>,
  context: Context,
  isNeededHere = false,
): Promise<Pins> {
  if (builds.length === 0) return new Map();
  const jobs = planBuilds(builds, readDockerfile);
  for (const { build } of jobs) checkSecrets(build);
  for (const text of jobs.flatMap(({ warnings }) => warnings)) context.err.write(`${text}\n`);
  const own = await ownArchitecture(context);
  const nodes = jobs.every(({ build }) => build.platform)
    ? undefined
    : await nodesPlatform(api, own);
  const names = new Map(builds.map(({ image }) => [image, secondNames.get(image)]));
  const order = { api, jobs, names, platform: nodes?.platform };
  if (own !== undefined && (!nodes?.isForeign || isNeededHere)) return makeHere(order, context);
  const local = jobs.find(({ build }) => localNeed(build))?.build;
  if (local && own !== undefined) return makeHere(order, context);
  if (local)
    throw refusal(
      local,
      `a node cannot reach ${localNeed(local)}. Start a Docker Engine on this machine`,
    );
  if (own === undefined) return makeOnNode(order, context);
  context.err.write(
    `The nodes have another CPU, so one of them builds. To build here, set platform: ${order.platform}\n`,
  );
  return makeOnNode(order, context).catch((error: unknown) => {
    if (!(error instanceof Error && isSwarmError(error.cause, "denied"))) throw error;
    context.err.write("Only an admin may build on a node, so this machine emulates their CPU.\n");
    return makeHere(order, context);
  });
}
