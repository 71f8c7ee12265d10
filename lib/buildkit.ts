/** Finds out whether a machine's `docker build` can use BuildKit. */
import { tryProgram, type ProgramOptions } from "./run-program.ts";

/** From this version on, the `docker` command needs the plugin buildx for BuildKit. */
const FIRST_WITHOUT_BUILDKIT = 23;

export const BUILDX_ADVICE =
  "install the package docker-buildx, or docker-buildx-plugin for Docker's own packages";

/** Whether `docker build` works with `DOCKER_BUILDKIT=1`. */
export async function hasBuildKit(options: ProgramOptions): Promise<boolean> {
  const ask = (...words: readonly string[]): Promise<{ code: number | null; out: string }> =>
    tryProgram(["docker", ...words], options).catch(() => ({ code: null, out: "" }));
  if ((await ask("buildx", "version")).code === 0) return true;
  const [, major] = /version (\d+)\./.exec((await ask("--version")).out) ?? [];
  return Number(major) < FIRST_WITHOUT_BUILDKIT;
}
