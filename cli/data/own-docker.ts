/** The user's own `docker` command, with its context, logins and builders. */
import { Readable } from "node:stream";
import type { ImagePush } from "../../client/calls/images.ts";
import type { Build } from "../../compose/build.ts";
import { withoutLayers } from "../../contract/api/image-archive.ts";
import { failedPrecondition } from "../../lib/errors.ts";
import { startProgram, tryProgram } from "../../lib/run-program.ts";
import type { Context, Output } from "../context.ts";
import { printable } from "../render/printable.ts";
import { newLayers } from "./new-layers.ts";

/** Up to this size, `docker save` of the whole image is faster than having the engine push only the new layers. */
const SAVED_BYTES_MAX = 32 << 20;

interface Inspected {
  readonly Id: string;
  readonly Size?: number;
  readonly Os: string;
  readonly Architecture: string;
  readonly RootFS: { readonly Layers?: readonly string[] };
}

export interface OwnEngine {
  /** Empty if it does not tell. */
  readonly architecture: string;
  /** The name of docker's context, which is also that of the builder inside the engine. */
  readonly contextName: string;
}

/** Undefined without an engine. */
export async function ownEngine({ env, signal }: Context): Promise<OwnEngine | undefined> {
  const ran = await tryProgram(["docker", "version"], { env, signal }).catch(() => undefined);
  if (ran?.code !== 0) return undefined;
  // Take the last `OS/Arch`, since the client's comes first. A `--format` template would fail with Podman, which has no
  // server.
  const architecture = [...ran.out.matchAll(/OS\/Arch:\s*\w+\/(\w+)/g)].at(-1)?.[1] ?? "";
  return { architecture, contextName: /^\s*Context:\s*(\S+)/m.exec(ran.out)?.[1] ?? "default" };
}

/** Whether a builder of buildx runs outside the engine, where it does not see the engine's images. */
export async function isSeparateBuilder(name: string, { env, signal }: Context): Promise<boolean> {
  const { out } = await tryProgram(["docker", "buildx", "inspect", "--", name], { env, signal });
  return /^Driver:\s*(?!docker$)\S/m.test(out);
}

/**
 * The image `name` in the user's engine; undefined without that image, an engine or the command.
 * @param builtAs set if this command has built the image: references, of which at least one finds it. Only then may the
 * engine push the image to get its new layers, because a push can make it look like a pulled one.
 */
export async function ownImage(
  name: string,
  context: Context,
  builtAs?: readonly string[],
): Promise<ImagePush["upload"]> {
  const { env } = context;
  const command = ["docker", "image", "inspect", "--", ...(builtAs ?? [name])];
  const ran = await tryProgram(command, { env, signal: context.signal }).catch(() => undefined);
  // docker fails if one reference finds nothing, and still prints what the others find.
  const [found] = ran?.out.startsWith("[") ? (JSON.parse(ran.out) as readonly Inspected[]) : [];
  if (!found) return undefined;
  const { Id: ID, Os: OS, Architecture, RootFS, Size: sizeBytes = 0 } = found;
  const Layers = RootFS.Layers ?? [];
  async function* saved(signal: AbortSignal): AsyncIterable<Uint8Array> {
    const save = startProgram(["docker", "image", "save", ID], { env, signal });
    yield* save.child.stdout as Readable;
    if ((await save.exit) === 0) return;
    throw failedPrecondition(`docker could not save ${name}: ${save.messages()}`);
  }
  function archive(
    known: number,
    signal: AbortSignal,
    onSize?: (bytes: number) => void,
  ): AsyncIterable<Uint8Array> {
    if (known === 0) onSize?.(sizeBytes);
    const filtered = (): AsyncIterable<Uint8Array> =>
      withoutLayers(async () => Readable.from(saved(signal), { objectMode: false }), Layers, known);
    if (!builtAs || known === 0 || sizeBytes <= SAVED_BYTES_MAX) return filtered();
    const wish = { id: ID, sizeBytes, layerCount: Layers.length, known };
    const onFailure = (reason: string): void =>
      context.err.write(`Reading all of ${name} with docker save: ${printable(reason)}\n`);
    return newLayers(wish, { env, clock: context.clock, signal, onSize, onFailure }, filtered);
  }
  return { image: { ID, OS, Architecture, Layers }, archive };
}

/** Docker's output goes to `log`. If that is a terminal, docker draws on it directly. */
export async function buildImage(build: Build, context: Context, log: Output): Promise<void> {
  const args = ["docker", "build", `--tag=${build.image}`, ...build.options, "--", build.context];
  // The default provenance differs in every build, so that an unchanged image would be sent again. Nodes do not get it.
  const env = { BUILDX_NO_DEFAULT_ATTESTATIONS: "1", ...context.env, ...build.variables };
  const output = log.isTTY ? 2 : "pipe";
  const write = (text: string): void => log.write(text);
  // With SIGTERM, docker cancels the build.
  const { child, exit } = startProgram(
    args,
    { env, signal: context.signal, stdio: ["ignore", output, output], killSignal: "SIGTERM" },
    write,
  );
  child.stderr?.setEncoding("utf8").on("data", write);
  const code = (await exit) ?? 1;
  if (code === 0) return;
  const text = `${build.image} was not built, so nothing was deployed: docker build ended with exit code ${code}`;
  throw failedPrecondition(text);
}

/** Pushes the image `id` under the build's names, with the user's logins. */
export async function pushToRegistry(
  { image, options }: Build,
  id: string,
  context: Context,
): Promise<void> {
  const { env, signal } = context;
  const tags = options.flatMap((option) => /^--tag=(.*)/.exec(option)?.[1] ?? []);
  for (const name of new Set([image, ...tags])) {
    // docker pushes only by name, and another build may have moved that since.
    const tagged = await tryProgram(["docker", "tag", "--", id, name], { env, signal });
    if (tagged.code !== 0)
      throw failedPrecondition(
        `the swarm has ${image}, but ${name} was not pushed: ${tagged.messages}`,
      );
    const stdio = ["ignore", options.includes("--quiet") ? "ignore" : 2, 2] as const;
    const { exit } = startProgram(["docker", "push", "--", name], {
      env,
      signal,
      stdio: [...stdio],
    });
    const code = (await exit) ?? 1;
    if (code !== 0)
      throw failedPrecondition(
        `the swarm has ${image}, but docker push ${name} ended with exit code ${code}. Check docker login`,
      );
  }
}
