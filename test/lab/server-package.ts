import { execFileSync } from "node:child_process";
import path from "node:path";
import { nodeBuild } from "./node-build.ts";

const ROOT = path.join(import.meta.dirname, "..", "..");

/** Builds the `.deb` or the `.tar.gz` of a built checkout in `dir`; returns its path. */
export function buildServerPackage(
  dir: string,
  format: "deb" | "tar",
  checkout = ROOT,
  node = nodeBuild(),
): string {
  const args = [
    "run",
    "--silent",
    "package",
    "--",
    "--out",
    dir,
    "--format",
    format,
    "--node",
    node,
  ];
  return execFileSync("npm", args, { cwd: checkout, encoding: "utf8" }).trim();
}
