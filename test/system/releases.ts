import assert from "node:assert/strict";
import { execFileSync } from "node:child_process";
import fs from "node:fs";
import path from "node:path";

const ROOT = path.join(import.meta.dirname, "..", "..");

/** The commits of the releases. */
export const RELEASE_COMMITS = {
  "0.1.0": "8e86ee4",
  "0.2.0": "9c69cb05",
  "0.3.0": "80a75dd0",
  "0.4.0": "fecc2f1f",
  "0.5.0": "77811e8f",
} as const;

/** Releases before 0.4.0 have no `--timeout-factor`, so this edits their source to multiply the leader's grace periods. */
function widenTimeouts(dir: string, factor: number): void {
  const file = path.join(dir, "manager", "dispatcher", "options.ts");
  const source = fs.readFileSync(file, "utf8");
  const widened = source.replaceAll(/Grace(Max)?Ms: [\d_]+/g, `$& * ${factor}`);
  assert.notEqual(widened, source);
  fs.writeFileSync(file, widened);
}

/** {@link buildCommit} for a release. */
export function buildRelease(
  version: keyof typeof RELEASE_COMMITS,
  dir: string,
  timeoutFactor = 1,
): void {
  buildCommit(RELEASE_COMMITS[version], dir, timeoutFactor);
}

/** Builds a commit from the git history in the new directory `dir`, with the dependencies of its own lock file. */
export function buildCommit(commit: string, dir: string, timeoutFactor = 1): void {
  fs.mkdirSync(dir);
  const input = execFileSync("git", ["archive", commit], {
    cwd: ROOT,
    maxBuffer: 1 << 28,
  });
  execFileSync("tar", ["x", "-C", dir], { input });
  if (timeoutFactor !== 1) widenTimeouts(dir, timeoutFactor);
  const install = ["ci", "--ignore-scripts", "--prefer-offline", "--no-audit"];
  for (const args of [install, ["run", "build"]])
    execFileSync("npm", args, { cwd: dir, stdio: "pipe" });
}
