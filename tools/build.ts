/** Builds `dist/` (docs/decisions/0008-bundles.md). tsc checks the types, not this script. */
import { isAscii } from "node:buffer";
import { execFile } from "node:child_process";
import fs from "node:fs";
import path from "node:path";
import { promisify } from "node:util";
import { build, type BuildOptions, type Metafile, type Plugin } from "esbuild";
import { SWARMD_NODE_FLAGS } from "../contract/node-flags.ts";
import { buildMetadata } from "./build-metadata.ts";
import { cachedLoader } from "./code-cache.ts";
import { lineMapOf } from "./line-map.ts";
import { noticesOf } from "./notices.ts";
import { commandStarter, noDebugger, type Command } from "./starter.ts";

const ROOT = path.join(import.meta.dirname, "..");
const DIST = path.join(ROOT, "dist");

/** The threads and processes that `swarmd` or systemd starts. They are found next to `swarmd`, by their file names. */
const HELPERS = [
  "api/stacks/planner-entry.ts",
  "node/socket-entry.ts",
  "raft/shell/thread/worker.ts",
  "worker/data/process/data-entry.ts",
  "worker/network/fabric/fabric-entry.ts",
  "worker/runtime/process/launch-entry.ts",
];

/** Each becomes one file, because the demo copies the replica's into an image. */
const DEMO = ["tools/demo/main.ts", "tools/demo/counter.ts", "tools/demo/replica.ts"];

/** The page of `swarm dashboard`, which browsers load. What only terminals need is apart from the rest. */
const PAGE = ["dashboard/main.tsx", "dashboard/main.css", "dashboard/terminal.css"];

const BUNDLE = "main.bundle.js";

/** The descriptor is JSON in a string, and indented for diffs. That is a third of it, in each program and thread. */
const COMPACT_DESCRIPTOR: Plugin = {
  name: "compact-descriptor",
  setup: (bundler) =>
    bundler.onLoad({ filter: /[\\/]proto[\\/]descriptor\.ts$/ }, ({ path: file }) => ({
      contents: fs.readFileSync(file, "utf8").replaceAll(/^ +|(?<=":) /gm, ""),
      loader: "ts",
    })),
};

const FOR_NODE: BuildOptions = {
  plugins: [COMPACT_DESCRIPTOR],
  platform: "node",
  target: "node26",
  packages: "external",
  define: { BUILD_METADATA: JSON.stringify(buildMetadata(ROOT)) },
};

/** Bundles into `dist/<folder>`. */
async function bundle(folder: string, options: BuildOptions): Promise<Metafile> {
  const { metafile } = await build({
    format: "esm",
    ...options,
    absWorkingDir: ROOT,
    outdir: path.join(DIST, folder),
    bundle: true,
    metafile: true,
    logLevel: "warning",
  });
  return metafile;
}

/** Builds `<folder>/main.ts` and its `helpers`, each into one file. A module in it runs when it is first imported. */
async function buildProgram(
  folder: string,
  command: Command,
  helpers: readonly string[],
  options: BuildOptions = {},
): Promise<Metafile> {
  const entries = helpers.map((file) => [path.basename(file, ".ts"), file]);
  const metafile = await bundle(folder, {
    ...FOR_NODE,
    ...options,
    entryPoints: { "main.bundle": `${folder}/main.ts`, ...Object.fromEntries(entries) },
    // In one ES module, all packages would be loaded at the start.
    format: "cjs",
    define: {
      ...FOR_NODE.define,
      "import.meta.dirname": "__dirname",
      "import.meta.filename": "__filename",
      "import.meta.url": "__url",
    },
    // A directive counts only at the beginning of the file.
    banner: {
      js: `"use strict";${noDebugger("require")}const __url=require("node:url").pathToFileURL(__filename).href;`,
    },
    inject: ["lib/map-uncaught.ts"],
    // Comments and indentation are a fifth of the code, and stack traces name the sources. Names stay.
    minifyWhitespace: true,
    minifySyntax: true,
    // Node.js prints the built line of an uncaught error.
    lineLimit: 200,
    sourcemap: "linked",
    sourcesContent: false,
  });
  // V8 keeps the source of a script, with two bytes for each character unless all are ASCII.
  for (const file of Object.keys(metafile.outputs).filter((one) => one.endsWith(".js")))
    if (!isAscii(fs.readFileSync(path.join(ROOT, file))))
      throw new Error(`${file} is not ASCII: use \\u escapes in regular expressions`);
  for (const file of Object.keys(metafile.outputs).filter((one) => one.endsWith(".map"))) {
    const map = path.join(ROOT, file);
    fs.writeFileSync(map, lineMapOf(fs.readFileSync(map, "utf8")));
  }
  const main = commandStarter(command);
  fs.writeFileSync(path.join(DIST, folder, "main.js"), main, { mode: 0o755 });
  fs.writeFileSync(path.join(DIST, folder, "package.json"), '{ "type": "commonjs" }\n');
  return metafile;
}

async function runNode(...args: readonly string[]): Promise<void> {
  await promisify(execFile)(process.execPath, args, { cwd: ROOT });
}

async function buildSwarm(): Promise<Metafile> {
  const command = { name: "swarm", flags: [], loader: cachedLoader(BUNDLE) };
  const metafile = await buildProgram("cli", command, [], {
    // Cached code cannot use the loader for ES modules, which is also slow to start.
    supported: { "dynamic-import": false },
  });
  await runNode("tools/code-cache.ts", path.join(DIST, "cli", BUNDLE));
  // The users of the npm package have other versions of Node.js.
  fs.writeFileSync(path.join(DIST, "cli/.npmignore"), "*.cache\n");
  return metafile;
}

fs.rmSync(DIST, { recursive: true, force: true });
const declarations = runNode("node_modules/typescript/bin/tsc", "--project", "client");
const metafiles = await Promise.all([
  buildProgram(
    "node",
    { name: "swarmd", flags: SWARMD_NODE_FLAGS, loader: `require("./${BUNDLE}");` },
    HELPERS,
  ),
  buildSwarm(),
  bundle("client", { ...FOR_NODE, entryPoints: ["client/index.ts"] }),
  bundle("demo", {
    ...FOR_NODE,
    entryPoints: DEMO,
    banner: {
      js: `import { createRequire } from "node:module";\n${noDebugger("createRequire(import.meta.url)")}`,
    },
  }),
  bundle("dashboard", {
    entryPoints: PAGE,
    splitting: true,
    minify: true,
    external: ["icon.svg"],
    target: ["chrome115", "firefox115", "safari17"],
    tsconfig: path.join(ROOT, "dashboard/tsconfig.json"),
    legalComments: "linked",
  }),
]);
await declarations;
for (const file of ["index.html", "icon.svg"])
  fs.copyFileSync(path.join(ROOT, "dashboard", file), path.join(DIST, "dashboard", file));
fs.writeFileSync(path.join(DIST, "THIRD-PARTY-NOTICES.txt"), noticesOf(ROOT, metafiles));
