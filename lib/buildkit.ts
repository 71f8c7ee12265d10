/** Finds out whether a machine's `docker build` can use BuildKit. */
import { tryProgram, type ProgramOptions } from "./run-program.ts";

/** From this version on, the `docker` command needs the plugin buildx for BuildKit. */
export const FIRST_WITHOUT_BUILDKIT = 23;

export const BUILDX_ADVICE =
  "install the package docker-buildx, or docker-buildx-plugin for Docker's own packages";

/** What `docker build` uses with `DOCKER_BUILDKIT=1`. With `legacy`, it fails instead. */
export async function builderOf(
  options: ProgramOptions,
): Promise<"built-in" | "buildx" | "legacy"> {
  const ask = (...words: readonly string[]): Promise<{ code: number | null; out: string }> =>
    tryProgram(["docker", ...words], options).catch(() => ({ code: null, out: "" }));
  const [version, buildx] = await Promise.all([ask("--version"), ask("buildx", "version")]);
  if (Number(/version (\d+)\./.exec(version.out)?.[1]) < FIRST_WITHOUT_BUILDKIT) return "built-in";
  return buildx.code === 0 ? "buildx" : "legacy";
}
