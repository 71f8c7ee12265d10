import { execFileSync } from "node:child_process";
import path from "node:path";

const ROOT = path.join(import.meta.dirname, "..", "..");

/** Builds the `.deb` or the `.tar.gz` of a built checkout in `dir`; returns its path. */
export function buildServerPackage(dir: string, format: "deb" | "tar", checkout = ROOT): string {
  const args = ["run", "--silent", "package", "--", "--out", dir, "--format", format];
  return execFileSync("npm", args, { cwd: checkout, encoding: "utf8" }).trim();
}
