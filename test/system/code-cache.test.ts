import assert from "node:assert/strict";
import fs from "node:fs";
import os from "node:os";
import path from "node:path";
import { run, SWARM } from "./swarm-process.ts";

const ROOT = path.join(import.meta.dirname, "..", "..");

/** Reports whether V8 was given cached code, and has accepted it. */
const SPY = `
const vm = require("node:vm");
vm.Script = class extends vm.Script {
  constructor(...args) {
    super(...args);
    process.stderr.write(this.cachedDataRejected === false ? "accepted" : "rejected");
  }
};`;

describe("the code cache of swarm", () => {
  let root: string;
  let bundle: string;
  let cache: string;

  beforeEach(() => {
    root = fs.mkdtempSync(path.join(os.tmpdir(), "skep-cache-"));
    fs.cpSync(path.dirname(SWARM), path.join(root, "dist/cli"), { recursive: true });
    fs.copyFileSync(path.join(ROOT, "package.json"), path.join(root, "package.json"));
    fs.symlinkSync(path.join(ROOT, "node_modules"), path.join(root, "node_modules"));
    fs.writeFileSync(path.join(root, "spy.cjs"), SPY);
    bundle = path.join(root, "dist/cli/main.bundle.js");
    cache = `${bundle}.${process.version}-${process.arch}.cache`;
  });
  afterEach(() => fs.rmSync(root, { recursive: true }));

  /** Runs the copy. Returns the report of the spy. */
  async function help(
    expected = /Watch and protect/,
    ...flags: readonly string[]
  ): Promise<string> {
    const program = ["-r", path.join(root, "spy.cjs"), path.join(root, "dist/cli/main.js")];
    // An empty variable keeps Node.js from passing its own on.
    const env = { HOME: path.join(root, "missing"), NODE_V8_COVERAGE: "" };
    const { code, out, err } = await run(process.execPath, [...flags, ...program, "--help"], env);
    assert.match(out, expected);
    assert.equal(code, 0);
    return err;
  }

  it("is used in another directory and without a home, and nothing is written", async () => {
    const files = fs.globSync("**", { cwd: root, exclude: ["node_modules"] });
    assert.equal(await help(), "accepted");
    assert.deepEqual(fs.globSync("**", { cwd: root, exclude: ["node_modules"] }), files);
    assert.ok(!fs.readFileSync(cache).includes(ROOT));
  });

  it("is not used if it is damaged, empty or missing", async () => {
    const bytes = fs.readFileSync(cache);
    fs.writeFileSync(cache, bytes.fill(0xff, 50_000, 60_000));
    assert.equal(await help(), "");
    fs.truncateSync(cache);
    assert.equal(await help(), "");
    fs.rmSync(cache);
    assert.equal(await help(), "");
  });

  it("is not used for a changed bundle of the same length, until it is made again", async () => {
    const source = fs.readFileSync(bundle, "utf8");
    fs.writeFileSync(bundle, source.replace("Watch and protect", "Guard and protect"));
    assert.equal(await help(/Guard and protect/), "");
    const other = `${bundle}.v26.0.0-other.cache`;
    fs.renameSync(cache, other);
    const { code } = await run(process.execPath, [path.join(ROOT, "tools/code-cache.ts"), bundle]);
    assert.equal(code, 0);
    assert.equal(await help(/Guard and protect/), "accepted");
    assert.ok(!fs.existsSync(other));
  });

  it("is not needed under other flags of V8", async () => {
    assert.equal(await help(undefined, "--no-opt"), "rejected");
  });
});
