import fs from "node:fs";
import path from "node:path";
import { BUNDLE_BIN, BUNDLE_NODE } from "../../cli/install/bundle.ts";
import { SwarmError } from "../../lib/errors.ts";
import { installAdvice, LIBATOMIC, PACKAGE_MANAGERS } from "../../contract/host-advice.ts";
import { SWARMD_NODE_FLAGS } from "../../contract/node-flags.ts";
import { writeManPages } from "./man.ts";
import type { Runtime } from "./runtime.ts";
import { runTool } from "./tool.ts";
import { shellFlags } from "../starter.ts";

/** The fields of package.json that are used here. */
interface Manifest {
  readonly version: string;
  readonly description: string;
  readonly files: readonly string[];
  readonly bin: Readonly<Record<string, string>>;
}

/** A directory with all that Skep needs to run (cli/install/bundle.ts). */
export interface Bundle {
  readonly directory: string;
  readonly version: string;
  readonly description: string;
  readonly runtime: Runtime;
}

/** What a bundle has besides the `files` of package.json. */
const ALWAYS = [
  "package.json",
  "package-lock.json",
  "LICENSE",
  "README.md",
  "CHANGELOG.md",
  "SECURITY.md",
];

/**
 * Makes a bundle of the built checkout `root` in the new directory `directory`. Dependencies come from npm's cache,
 * or else from the registry. Throws `failed-precondition` when the checkout is not built or the result does not run.
 */
export function makeBundle(root: string, runtime: Runtime, directory: string): Bundle {
  const { version, description, files, bin } = JSON.parse(
    fs.readFileSync(path.join(root, "package.json"), "utf8"),
  ) as Manifest;
  const missing = Object.values(bin).find((file) => !fs.existsSync(path.join(root, file)));
  if (missing !== undefined)
    throw new SwarmError("failed-precondition", `there is no ${missing}. Run: npm run build`);
  const copy = (from: string, to: string): void =>
    fs.cpSync(from, path.join(directory, to), { recursive: true });
  for (const file of [...ALWAYS, ...files]) copy(path.join(root, file), file);
  copy(runtime.program, BUNDLE_NODE);
  copy(runtime.licence, path.join(path.dirname(BUNDLE_NODE), "LICENSE"));
  // Without scripts nothing is compiled for this machine: LevelDB comes prebuilt.
  const flags = ["--omit=dev", "--ignore-scripts", "--no-bin-links", "--prefer-offline"];
  runTool("npm", ["ci", ...flags, "--no-audit", "--no-fund"], directory);
  // tar-stream depends on add-ons for the Bare runtime, which Node.js never loads.
  for (const unused of fs.globSync("node_modules/bare-*", { cwd: directory }))
    fs.rmSync(path.join(directory, unused), { recursive: true });
  // The runtime may be another Node.js than that of the build.
  const swarm = path.join(directory, "dist/cli/main.bundle.js");
  runTool(runtime.program, [path.join(import.meta.dirname, "../code-cache.ts"), swarm]);
  fs.mkdirSync(path.join(directory, BUNDLE_BIN));
  for (const [name, main] of Object.entries(bin)) {
    const launcher = path.join(directory, BUNDLE_BIN, name);
    const text = launcherOf(main, name === "swarmd" ? SWARMD_NODE_FLAGS : []);
    fs.writeFileSync(launcher, text, { mode: 0o755 });
    // Fails if a dependency is missing.
    runTool(launcher, ["--version"]);
  }
  writeManPages(directory, version);
  runTool("chmod", ["-R", "u=rwX,go=rX", directory]);
  return { directory, version, description, runtime };
}

/** The dynamic linker would not name the package to install. `ldd` is slow, so it runs only if the usual places lack the library. */
function libatomicCheck(): string {
  const commands = PACKAGE_MANAGERS.map((manager) => installAdvice(manager, [LIBATOMIC]));
  return `for library in /usr/lib*/${LIBATOMIC} /usr/lib/*-linux-*/${LIBATOMIC}; do [ ! -e "$library" ] || break; done
if [ ! -e "$library" ] && ldd "$bundle/${BUNDLE_NODE}" 2>&1 | grep -qF '${LIBATOMIC} => not found'; then
  echo "Skep's Node.js needs the library ${LIBATOMIC}. Next: ${commands.join(", or ")}" >&2
  exit 1
fi`;
}

/** A script that runs `main` with the bundle's runtime, wherever the bundle is. It leaves PATH alone: tasks inherit it. */
function launcherOf(main: string, flags: readonly string[]): string {
  const command = [`"$bundle/${BUNDLE_NODE}"`, shellFlags(flags), `"$bundle/${main}"`, '"$@"'];
  return [
    "#!/bin/sh",
    'self=$(readlink -f "$0")',
    `bundle=\${self%/${BUNDLE_BIN}/*}`,
    libatomicCheck(),
    `exec ${command.join(" ")}`,
    "",
  ].join("\n");
}
