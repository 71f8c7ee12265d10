import assert from "node:assert/strict";
import { execFileSync } from "node:child_process";
import fs from "node:fs";
import { tmpdir } from "node:os";
import path from "node:path";
import { build } from "esbuild";
import { ROOT } from "../docs/blocks.ts";

describe("stack traces of a built daemon", () => {
  it("name source lines in errors, and are not mapped for lower levels", async () => {
    const dir = fs.mkdtempSync(path.join(tmpdir(), "skep lines "));
    const contents = `import { openLog } from "./lib/log.ts";
      for (const level of ["warn", "error"]) openLog({ destination: process.stdout })[level]({ err: new Error() });`;
    const outfile = path.join(dir, "main.js");
    try {
      fs.symlinkSync(path.join(ROOT, "node_modules"), path.join(dir, "node_modules"));
      const stdin = { contents, resolveDir: ROOT, sourcefile: "bug.ts" };
      await build({
        stdin,
        outfile,
        bundle: true,
        format: "cjs",
        platform: "node",
        define: { "import.meta.dirname": "__dirname" },
        packages: "external",
        sourcemap: true,
      });
      const [warning, error] = String(execFileSync(process.execPath, [outfile])).split("\n");
      assert.match(JSON.parse(warning!).err.stack, /main\.js:\d+:/);
      assert.match(JSON.parse(error!).err.stack, /bug\.ts:2:/);
    } finally {
      fs.rmSync(dir, { recursive: true });
    }
  });
});
