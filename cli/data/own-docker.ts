/** The user's own `docker` command, with its context, logins and builders. */
import { spawn } from "node:child_process";
import type { Readable } from "node:stream";
import { text } from "node:stream/consumers";
import type { ImagePush } from "../../client/calls/images.ts";
import type { Build } from "../../client/compose/build.ts";
import { withoutLayers } from "../../lib/docker-api/image-archive.ts";
import { SwarmError } from "../../lib/errors.ts";
import type { Context } from "../context.ts";

const NOT_INSTALLED = 127;

interface Inspected {
  readonly Id: string;
  readonly Os: string;
  readonly Architecture: string;
  readonly RootFS: { readonly Layers?: readonly string[] };
}

interface Running {
  readonly output: Readable;
  /** Resolves with the exit code. */
  readonly ended: Promise<number>;
  readonly errors: Promise<string>;
}

/** Without `isRead`, both outputs go to the user's standard error. */
function docker(
  args: readonly string[],
  { env, signal }: Pick<Context, "env" | "signal">,
  isRead = true,
): Running {
  const out = isRead ? "pipe" : 2;
  const child = spawn("docker", args, { env, signal, stdio: ["ignore", out, out] });
  const ended = new Promise<number>((resolve) => {
    child.once("error", () => resolve(NOT_INSTALLED));
    child.once("close", (code) => resolve(code ?? 1));
  });
  const errors = child.stderr ? text(child.stderr).catch(() => "") : Promise.resolve("");
  return { output: child.stdout as Readable, ended, errors };
}

/** The image `name` in the user's engine; undefined without that image, an engine or the command. */
export async function ownImage(name: string, context: Context): Promise<ImagePush["upload"]> {
  const inspect = docker(["image", "inspect", "--", name], context);
  const json = await text(inspect.output);
  const [found] = (await inspect.ended) === 0 ? (JSON.parse(json) as readonly Inspected[]) : [];
  if (!found) return undefined;
  const { Id: ID, Os: OS, Architecture, RootFS } = found;
  const Layers = RootFS.Layers ?? [];
  async function* archive(known: number, signal: AbortSignal): AsyncIterable<Uint8Array> {
    const save = docker(["image", "save", ID], { env: context.env, signal });
    yield* withoutLayers(save.output, Layers, known);
    if ((await save.ended) === 0) return;
    const why = (await save.errors).trim();
    throw new SwarmError("failed-precondition", `docker could not save ${name}: ${why}`);
  }
  return { image: { ID, OS, Architecture, Layers }, archive };
}

/** Builds an image, and shows docker's output. */
export async function buildImage(build: Build, context: Context): Promise<void> {
  const args = ["build", `--tag=${build.image}`, ...build.options, "--", build.context];
  // The default provenance differs in every build, so that an unchanged image would be sent again. Nodes do not get it.
  const env = { BUILDX_NO_DEFAULT_ATTESTATIONS: "1", ...context.env, ...build.variables };
  const code = await docker(args, { env, signal: context.signal }, false).ended;
  context.signal.throwIfAborted();
  if (code === 0) return;
  const why =
    code === NOT_INSTALLED
      ? "--build needs the docker command on this machine"
      : `docker build ended with exit code ${code}`;
  const text = `${build.image} was not built, so nothing was deployed: ${why}`;
  throw new SwarmError("failed-precondition", text);
}
