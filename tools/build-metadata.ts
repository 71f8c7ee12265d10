import { spawnSync } from "node:child_process";
import fs from "node:fs";
import path from "node:path";

/**
 * Semantic Versioning's build metadata for the checkout at `root`: its commit, as `1a2b3c4d`, with `.dirty` if tracked
 * files have changed. Empty without git, and for sources that are not a checkout.
 */
export function buildMetadata(root: string): string {
  // Otherwise git would describe a repository that contains `root`.
  if (!fs.existsSync(path.join(root, ".git"))) return "";
  const describe = ["describe", "--always", "--exclude=*", "--abbrev=8", "--dirty=.dirty"];
  const { status, stdout } = spawnSync("git", describe, { cwd: root, encoding: "utf8" });
  return status === 0 ? stdout.trim() : "";
}
