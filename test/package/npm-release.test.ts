import assert from "node:assert/strict";
import { lstat, mkdir, mkdtemp, realpath, rm, symlink } from "node:fs/promises";
import { tmpdir } from "node:os";
import path from "node:path";
import { packageVersion } from "../../lib/package-root.ts";
import { blockWith } from "../docs/blocks.ts";
import { PACKAGED_NODE } from "../lab/node-build.ts";
import { run } from "../system/swarm-process.ts";
import { Installation, outputOf, pack, ROOT, type Toolchain } from "./npm-install.ts";
import { checkStackTraces } from "./npm-stack-traces.ts";

/** Versions of Node.js and npm. The first is the oldest Node.js that Skep supports. */
const VERSIONS = [
  ["26.0.0", "11.12.1"],
  [PACKAGED_NODE, "12.2.3"],
] as const;

/** Installs these versions of Node.js and npm from the npm registry into `prefix`. */
async function fetchToolchain(prefix: string, node: string, npm: string): Promise<Toolchain> {
  const binary = `node-linux-${process.arch}`;
  const flags = ["--prefix", prefix, "--prefer-offline", "--no-audit", "--ignore-scripts"];
  await outputOf(
    run("npm", ["install", ...flags, "--no-engine-strict", `${binary}@${node}`, `npm@${npm}`]),
  );
  const modules = path.join(prefix, "node_modules");
  return {
    node: path.join(modules, binary, "bin/node"),
    npm: path.join(modules, "npm/bin/npm-cli.js"),
  };
}

describe("the npm package", function () {
  this.timeout(900_000);
  let directory: string;
  beforeEach(async () => {
    directory = await realpath(await mkdtemp(path.join(tmpdir(), "skep-npm-")));
  });
  afterEach(() => rm(directory, { recursive: true }));

  for (const [node, npm] of VERSIONS)
    describe(`on Node.js ${node} with npm ${npm}`, () => {
      let installed: Installation;
      beforeEach(async () => {
        const toolchain = await fetchToolchain(path.join(directory, "node"), node, npm);
        installed = await Installation.create(path.join(directory, "prefix"), toolchain);
        assert.equal(await outputOf(installed.run("node", "--version")), `v${node}`);
      });

      it("is installed from the tarball", async () => {
        await installed.install((await pack(directory)).filename);
        await installed.checkSwarm();
        await checkStackTraces(installed);
      });

      it("is installed from git, and names its commit", async () => {
        const commit = await outputOf(run("git", ["-C", ROOT, "rev-parse", "--short=8", "HEAD"]));
        const { text } = blockWith("docs/install.md", "git+");
        const [, flags = ""] =
          /^npm install --global (.+) git\+\S+$/.exec(text) ?? assert.fail(text);
        await installed.install(...flags.split(" "), `git+file://${ROOT}#${commit}`);
        assert.ok((await lstat(installed.root)).isDirectory());
        assert.equal(await installed.version(), `${packageVersion(ROOT)}+${commit}`);
        await installed.checkSwarm();
      });
    });

  it("builds without git, and then has no commit in its version", async () => {
    const sources = path.join(directory, "sources");
    const archive = path.join(directory, "sources.tar");
    await mkdir(sources);
    await outputOf(run("git", ["-C", ROOT, "archive", "--output", archive, "HEAD"]));
    await outputOf(run("tar", ["-xf", archive, "-C", sources]));
    await symlink(path.join(ROOT, "node_modules"), path.join(sources, "node_modules"));
    await outputOf(run("npm", ["--prefix", sources, "run", "build"]));
    const version = await outputOf(run(path.join(sources, "dist/cli/main.js"), ["--version"]));
    assert.equal(version, packageVersion(ROOT));
  });
});
