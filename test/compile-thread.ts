// Runs once before all tests: compiles the Raft thread. Loading it with tsx takes most of the time of starting a manager.
import { mkdtemp, rm, symlink } from "node:fs/promises";
import { tmpdir } from "node:os";
import { join } from "node:path";
import { pathToFileURL } from "node:url";

const ROOT = join(import.meta.dirname, "..");

let dir = "";

/** Mocha's global setup. Its parallel workers inherit the environment. */
export async function mochaGlobalSetup(): Promise<void> {
  const { build } = await import("esbuild");
  dir = await mkdtemp(join(tmpdir(), "skep-thread-"));
  await symlink(join(ROOT, "node_modules"), join(dir, "node_modules"));
  const outfile = join(dir, "worker.mjs");
  await build({
    entryPoints: [join(ROOT, "raft/shell/thread/worker.ts")],
    outfile,
    bundle: true,
    packages: "external",
    platform: "node",
    format: "esm",
    target: "node20",
    logLevel: "error",
  });
  process.env["SKEP_TEST_RAFT_THREAD"] = pathToFileURL(outfile).href;
}

/** Mocha's global teardown. */
export async function mochaGlobalTeardown(): Promise<void> {
  if (dir !== "") await rm(dir, { recursive: true });
}
