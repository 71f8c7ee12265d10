import { execFileSync } from "node:child_process";
import path from "node:path";

const ROOT = path.join(import.meta.dirname, "..", "..");

/** Builds the `.deb` or the `.tar.gz` of the built checkout in `dir`; returns its path. */
export function buildServerPackage(dir: string, format: "deb" | "tar"): string {
  const args = ["run", "--silent", "package", "--", "--out", dir, "--format", format];
  return execFileSync("npm", args, { cwd: ROOT, encoding: "utf8" }).trim();
}
