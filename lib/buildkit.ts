/** Finds out whether a machine's `docker build` can use BuildKit. */
import { existsSync } from "node:fs";
import { tryProgram, type ProgramOptions } from "./run-program.ts";

/** From this version on, the `docker` command needs the plugin buildx for BuildKit. */
export const FIRST_WITHOUT_BUILDKIT = 23;

export const BUILDX_ADVICE =
  "install the package docker-buildx, or docker-buildx-plugin for Docker's own packages";

/** Earlier version numbers are those of other engines, such as Podman. */
const FIRST_WITH_BUILDKIT = 18;
const PLUGIN_PREFIXES = ["/usr/local/lib", "/usr/local/libexec", "/usr/lib", "/usr/libexec"];

/** Guesses without starting a program whether {@link builderOf} finds BuildKit, for a user who has no plugins of their own. */
export function seemsToHaveBuildKit(
  engineVersion: string,
  exists: (path: string) => boolean = existsSync,
): boolean {
  const major = Number.parseInt(engineVersion, 10);
  if (major >= FIRST_WITH_BUILDKIT && major < FIRST_WITHOUT_BUILDKIT) return true;
  return PLUGIN_PREFIXES.some((prefix) => exists(`${prefix}/docker/cli-plugins/docker-buildx`));
}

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
