import { mkdir, mkdtemp, rm } from "node:fs/promises";
import { join } from "node:path";
import { build } from "esbuild";

const ROOT = join(import.meta.dirname, "../..");

/** Inside the project, so that packages can be resolved from there. */
const BUILDS = join(ROOT, ".bench");

/** A built program. */
export interface Program {
  readonly entry: string;
  remove(): Promise<void>;
}

/**
 * Builds the member's program like swarmd. Compiling the sources at each start would dominate a run with many
 * restarts.
 */
export async function buildMember(): Promise<Program> {
  await mkdir(BUILDS, { recursive: true });
  const directory = await mkdtemp(join(BUILDS, "member-"));
  await build({
    absWorkingDir: ROOT,
    // The Raft thread is started from a file next to the program.
    entryPoints: { member: "bench/raft/member-main.ts", worker: "raft/shell/thread/worker.ts" },
    outdir: directory,
    bundle: true,
    platform: "node",
    target: "node20.15",
    format: "esm",
    packages: "external",
    sourcemap: "linked",
    logLevel: "warning",
  });
  return {
    entry: join(directory, "member.js"),
    remove: () => rm(directory, { recursive: true }),
  };
}
