/**
 * Runs before npm's `prepare` script builds the package, and does nothing except during `npm install --global git+…`.
 * It is JavaScript because Node.js strips no types below `node_modules`, where npm may run it.
 *
 * To build a git dependency, npm clones it and runs `npm install` in the clone. That second npm inherits `--global`:
 * it installs no development dependencies, and replaces the package's directory with a link to the clone, which is
 * deleted afterwards. This script corrects both. Meanwhile the first npm must not unpack dependencies into that
 * directory. It waits only for a package that has `bundleDependencies`, which is why package.json lists a small one.
 * No program loads it, because npm leaves it out without a warning if the package is packed without node_modules.
 * In a global installation of such a package, npm takes indirect optional dependencies for required ones. package.json
 * therefore repeats the one that needs a compiler, `cpu-features` (of dockerode's SSH client), as optional.
 */
import { execFileSync } from "node:child_process";
import fs from "node:fs";
import path from "node:path";

const { env } = process;
const isGlobal = env.npm_config_global === "true" || env.npm_config_location === "global";
// npm sets this variable only while it prepares a git dependency.
const isGitDependency = env._PACOTE_NO_PREPARE_ !== undefined;

if (isGlobal && isGitDependency) {
  const clone = process.cwd();
  const target = path.join(env.npm_config_global_prefix, "lib/node_modules", env.npm_package_name);
  if (fs.existsSync(target) && fs.realpathSync(target) === clone) {
    fs.unlinkSync(target);
    fs.mkdirSync(target);
  }
  const local = ["--global=false", "--location=project", `--prefix=${clone}`];
  const install = ["ci", ...local, "--include=dev", "--ignore-scripts"];
  execFileSync(process.execPath, [env.npm_execpath, ...install], { stdio: "inherit" });
}
