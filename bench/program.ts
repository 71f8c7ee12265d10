import { mkdir, mkdtemp, rm } from "node:fs/promises";
import { join } from "node:path";
import { build } from "esbuild";

const ROOT = join(import.meta.dirname, "..");

/** Inside the project, so that packages can be resolved from there. */
const BUILDS = join(ROOT, ".bench");

/** A built program. */
export interface Program {
  readonly entry: string;
  remove(): Promise<void>;
}

/**
 * Builds a program like swarmd: compiling the sources at each start would dominate a run with many restarts, and the
 * compiled code would be slower.
 * @param helpers further entries by name, which the program finds next to its own file
 */
export async function buildProgram(
  main: string,
  helpers: Readonly<Record<string, string>> = {},
): Promise<Program> {
  await mkdir(BUILDS, { recursive: true });
  const directory = await mkdtemp(join(BUILDS, "program-"));
  await build({
    absWorkingDir: ROOT,
    entryPoints: { main, ...helpers },
    outdir: directory,
    bundle: true,
    platform: "node",
    target: "node26",
    format: "esm",
    packages: "external",
    sourcemap: "linked",
    logLevel: "warning",
  });
  return {
    entry: join(directory, "main.js"),
    remove: () => rm(directory, { recursive: true }),
  };
}
