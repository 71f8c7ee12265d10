/** Builds with the node's `docker` command. The engine's API offers BuildKit only to clients that keep a session with it. */
import { mkdtemp, rm } from "node:fs/promises";
import { tmpdir } from "node:os";
import { join } from "node:path";
import { PassThrough, type Readable, type Writable } from "node:stream";
import { linked } from "../../../../lib/abort.ts";
import { buildResult } from "../../../../lib/build-result.ts";
import { BUILDER_LABEL } from "../../../../contract/api/labels.ts";
import { builderOf, BUILDX_ADVICE } from "../../../../lib/buildkit.ts";
import { chunksOf } from "../../../../lib/chunks.ts";
import { onErrno } from "../../../../lib/errno.ts";
import { failedPrecondition } from "../../../../lib/errors.ts";
import { startProgram, tryProgram } from "../../../../lib/run-program.ts";
import type { BuildImageWork } from "../../../../proto/generated.ts";

/** BuildKit's cache is cut to this size after each build. Many engines set no limit of their own. */
const CACHE_MAX = "10GB";
const PRUNE = ["docker", "builder", "prune", "--all", "--force"];

/** Returns why the cache was not pruned; empty if it was. buildx has deprecated the first flag, and older ones lack the second. */
async function pruneCache(env: NodeJS.ProcessEnv, signal: AbortSignal): Promise<string> {
  let reason = "";
  for (const flag of ["--keep-storage", "--reserved-space"]) {
    const { code, messages } = await tryProgram([...PRUNE, `${flag}=${CACHE_MAX}`], {
      env,
      signal,
    });
    if (code === 0) return "";
    reason ||= messages || `exit code ${code}`;
  }
  return reason;
}

/** Yields all that docker prints, and then the ids that the image may have. Throws unless it has built the image. */
export async function* buildImage(
  { name, options, variables, url }: BuildImageWork,
  context: Readable,
  dockerHost: string,
  signal: AbortSignal,
): AsyncIterable<Uint8Array | { readonly ids: readonly string[] }> {
  // A new configuration keeps the builders, contexts and logins of the node's root user out of the build.
  const config = await mkdtemp(join(tmpdir(), "skep-build-"));
  using link = linked(signal);
  try {
    const own = { PATH: process.env["PATH"], DOCKER_CONFIG: config, DOCKER_HOST: dockerHost };
    const kind = await builderOf({ env: own, signal });
    const isBuildKit = kind !== "legacy";
    if (!isBuildKit && variables["DOCKER_BUILDKIT"] === "1")
      throw failedPrecondition(
        `the build needs BuildKit, and the node has only the legacy builder. Next, on that node: ${BUILDX_ADVICE}. Or give a node that has it the label ${BUILDER_LABEL}=true`,
      );
    const builder = { ...own, DOCKER_BUILDKIT: isBuildKit ? "1" : "0" };
    using result = buildResult(join(config, "result"), kind === "buildx");
    const env = { ...variables, ...builder, ...result.env, BUILDX_NO_DEFAULT_ATTESTATIONS: "1" };
    const command = [
      "docker",
      "build",
      "--force-rm",
      `--tag=${name}`,
      ...options,
      ...result.options,
      "--",
      url || "-",
    ];
    const { child, exit } = startProgram(command, { env, signal: link.signal, detached: true });
    const output = new PassThrough();
    for (const stream of [child.stdout, child.stderr]) stream?.pipe(output, { end: false });
    child.once("close", () => output.end());
    if (url === "") context.pipe(child.stdin as Writable);
    yield* chunksOf(output);
    const code = await exit.catch(onErrno(undefined, "ENOENT"));
    const unpruned = isBuildKit ? await pruneCache(builder, signal) : "";
    if (unpruned !== "") yield Buffer.from(`The cache was not pruned: ${unpruned}\n`);
    if (code === 0) return yield { ids: result.ids() };
    const why =
      code === undefined ? "it has no docker command" : `docker build ended with exit code ${code}`;
    throw failedPrecondition(why);
  } finally {
    link.abort();
    await rm(config, { recursive: true, force: true });
  }
}
