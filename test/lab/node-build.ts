/** Builds of nodejs.org with their licence, which the Node.js that runs the tests may lack. They come from npm. */
import { execFileSync } from "node:child_process";
import fs from "node:fs";
import path from "node:path";
import { IMAGES } from "./image.ts";

/** The Node.js that the tests put into packages. */
export const PACKAGED_NODE = "26.15.1";

/** The path of that Node.js, which is fetched once and kept beside the machine images. */
export function nodeBuild(version: string = PACKAGED_NODE, arch: string = process.arch): string {
  const dir = path.join(IMAGES, `node-${version}-${arch}`);
  const program = path.join(dir, "bin/node");
  if (fs.existsSync(program)) return program;
  fs.mkdirSync(IMAGES, { recursive: true });
  using partial = fs.mkdtempDisposableSync(`${dir}-`);
  const options = { cwd: partial.path, encoding: "utf8" } as const;
  const pack = ["pack", "--loglevel=error", "--prefer-offline", `node-linux-${arch}@${version}`];
  const archive = execFileSync("npm", pack, options).trim();
  execFileSync("tar", ["-xf", archive, "package/bin/node", "package/LICENSE"], options);
  try {
    fs.renameSync(path.join(partial.path, "package"), dir);
  } catch (error) {
    // A test in another process may have been faster.
    if (!fs.existsSync(program)) throw error;
  }
  return program;
}
