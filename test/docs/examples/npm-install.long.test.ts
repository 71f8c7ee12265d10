import assert from "node:assert/strict";
import fs from "node:fs";
import os from "node:os";
import path from "node:path";
import manifest from "../../../package.json" with { type: "json" };
import { run } from "../../system/swarm-process.ts";
import { ROOT } from "../blocks.ts";
import { useExamples } from "../example.ts";
import { TEST_LIMIT_MS } from "../setting.ts";

// Needs the npm registry, which the machines of the lab do not reach.
describe("the example of installing with npm", function () {
  this.timeout(TEST_LIMIT_MS);
  const example = useExamples();
  let dir: string;
  before(() => (dir = fs.mkdtempSync(path.join(os.tmpdir(), "skep-readme-"))));
  after(() => fs.rmSync(dir, { recursive: true }));

  it("install.md: installs this version", async () => {
    // `npm pack` builds, so it gets a copy of the sources.
    const copy = `git -C "$1" ls-files -z | tar -C "$1" --null -T - -c | tar -x; ln -s "$1/node_modules" .`;
    const install = example("docs/install.md", "npm pack");
    const steps = [
      'cd "$2"',
      copy,
      'export npm_config_prefix="$2/prefix"',
      install.next(),
      install.next(),
      "prefix/bin/swarm --version",
    ];
    const { code, out, err } = await run("bash", ["-ec", steps.join("\n"), "bash", ROOT, dir]);
    assert.equal(code, 0, out + err);
    assert.ok(out.trimEnd().split("\n").at(-1)?.includes(manifest.version), out);
  });
});
