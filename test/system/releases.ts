import assert from "node:assert/strict";
import { execFileSync } from "node:child_process";
import fs from "node:fs";
import os from "node:os";
import path from "node:path";
import { nodeBuild } from "../lab/node-build.ts";

const ROOT = path.join(import.meta.dirname, "..", "..");

const BUILD_LIMIT_MS = 900_000;

/** The release from which a running swarm upgrades. */
export const LAST_RELEASE = "0.6.0";
/** The newest release whose nodes and commands are refused. */
export const REFUSED_RELEASE = "0.5.0";

export const COMMITS = { [LAST_RELEASE]: "ec561d13", [REFUSED_RELEASE]: "77811e8f" } as const;

/** The Node.js for earlier releases, which runs without libatomic. With version 26, their `swarmd` never answers a request that upgrades its connection. */
export function releaseNode(): string {
  return nodeBuild("24.24.0");
}

/**
 * Gives a suite the directory of an unmodified, built release. It is built once in a process, unless
 * `SKEP_RELEASE_CHECKOUT` names a built checkout of the last release.
 */
export function useRelease(version: keyof typeof COMMITS = LAST_RELEASE): string {
  const given = version === LAST_RELEASE ? process.env["SKEP_RELEASE_CHECKOUT"] : undefined;
  const dir = path.resolve(given || path.join(os.tmpdir(), `skep-${version}-${process.pid}`));
  before(`build ${version}`, function () {
    this.timeout(BUILD_LIMIT_MS);
    if (!given && !fs.existsSync(dir)) {
      process.once("exit", () => fs.rmSync(dir, { recursive: true, force: true }));
      buildCommit(COMMITS[version], dir);
    }
    const program = path.join(dir, "dist/node/main.js");
    const built = execFileSync(process.execPath, [program, "--version"], { encoding: "utf8" });
    assert.ok(built.includes(version), `${dir} is not a build of ${version}, but of ${built}`);
  });
  return dir;
}

/** Builds a commit from the git history in the new directory `dir`, with the dependencies of its own lock file. */
export function buildCommit(commit: string, dir: string): void {
  fs.mkdirSync(dir);
  const input = execFileSync("git", ["archive", commit], {
    cwd: ROOT,
    maxBuffer: 1 << 28,
  });
  execFileSync("tar", ["x", "-C", dir], { input });
  const install = ["ci", "--ignore-scripts", "--prefer-offline", "--no-audit"];
  for (const args of [install, ["run", "build"]])
    execFileSync("npm", args, { cwd: dir, stdio: "pipe" });
}
