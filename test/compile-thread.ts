// Runs once before all tests: compiles the threads and the data process of swarmd. Loading their sources would take most of the time of a test.
import { mkdtemp, rm, symlink } from "node:fs/promises";
import { tmpdir } from "node:os";
import { join } from "node:path";
import { pathToFileURL } from "node:url";

const ROOT = join(import.meta.dirname, "..");

/** The entry points, by the variables that tell their loaders where the compiled ones are. */
const THREADS = {
  SKEP_TEST_RAFT_THREAD: "raft/shell/thread/worker.ts",
  SKEP_TEST_PLANNER_THREAD: "api/stacks/planner-entry.ts",
  SKEP_TEST_DATA_PROCESS: "worker/data/process/data-entry.ts",
};

/** Bundled CommonJS packages need `require`. */
const REQUIRE = 'const require = (await import("node:module")).createRequire(import.meta.url);';

let dir = "";

/** Mocha's global setup. Its parallel workers inherit the environment. */
export async function mochaGlobalSetup(): Promise<void> {
  // A mocha that a test has started inherits the compiled threads.
  if (Object.keys(THREADS).every((name) => name in process.env)) return;
  const { build } = await import("esbuild");
  dir = await mkdtemp(join(tmpdir(), "skep-thread-"));
  for (const name of ["node_modules", "package.json"])
    await symlink(join(ROOT, name), join(dir, name));
  await build({
    entryPoints: THREADS,
    absWorkingDir: ROOT,
    outdir: dir,
    outExtension: { ".js": ".mjs" },
    bundle: true,
    sourcemap: process.env["NODE_V8_COVERAGE"] !== undefined,
    // Each thread loads its packages again, and one file loads faster than hundreds. These two need their own files.
    external: ["classic-level", "pino"],
    banner: { js: REQUIRE },
    platform: "node",
    format: "esm",
    target: "node26",
    logLevel: "error",
  });
  for (const name of Object.keys(THREADS))
    process.env[name] = pathToFileURL(join(dir, `${name}.mjs`)).href;
}

/** Mocha's global teardown. */
export async function mochaGlobalTeardown(): Promise<void> {
  if (dir !== "") await rm(dir, { recursive: true });
}
