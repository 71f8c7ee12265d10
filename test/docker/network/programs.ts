import { mkdir, mkdtemp, rm } from "node:fs/promises";
import { join } from "node:path";
import { build } from "esbuild";

const ROOT = join(import.meta.dirname, "../../..");
/** Inside the project, so that packages are found from there. */
const BUILDS = join(ROOT, ".bench");

/** Defines `require` and the like, which CommonJS packages inside an ES module need. */
const BANNER = `import { createRequire as createRequire_ } from "node:module";
const require = createRequire_(import.meta.url), __dirname = import.meta.dirname, __filename = import.meta.filename;`;

/** The programs for the namespaces of hosts and tasks, bundled because many of them are started. */
export interface Programs {
  readonly plane: string;
  readonly peer: string;
  remove(): Promise<void>;
}

/** Builds them into a new directory. */
export async function buildPrograms(): Promise<Programs> {
  await mkdir(BUILDS, { recursive: true });
  const directory = await mkdtemp(join(BUILDS, "network-"));
  await build({
    absWorkingDir: ROOT,
    entryPoints: {
      plane: "test/docker/network/plane-program.ts",
      "fabric-entry": "worker/network/fabric/fabric-entry.ts",
      peer: "test/docker/network/peer-program.ts",
    },
    outdir: directory,
    bundle: true,
    platform: "node",
    target: "node26",
    format: "esm",
    banner: { js: BANNER },
    logLevel: "warning",
  });
  return {
    plane: join(directory, "plane.js"),
    peer: join(directory, "peer.js"),
    remove: () => rm(directory, { recursive: true }),
  };
}
