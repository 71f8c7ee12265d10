import assert from "node:assert/strict";
import { execFileSync } from "node:child_process";
import fs from "node:fs";
import os from "node:os";
import path from "node:path";
import { pathToFileURL } from "node:url";
import { build } from "esbuild";
import { addCovered, codeLines, type ProcessCoverage } from "./lines.ts";

const SOURCE = `import "node:os";
type Size = number; // not code
function called(size: Size): Size {
  if (size > 1)
    throw new Error("too large");
  return size;
}
function notInTheBundle(): void {
  called(2);
}
called(1);
`;

describe("line coverage", () => {
  it("counts skipped branches and code that a bundle omits as not covered", async () => {
    const dir = fs.mkdtempSync(path.join(os.tmpdir(), "skep-lines-"));
    const [file, outfile, raw] = [`${dir}/a.ts`, `${dir}/a.mjs`, `${dir}/raw`];
    try {
      fs.writeFileSync(file, SOURCE);
      await build({
        entryPoints: [file],
        outfile,
        bundle: true,
        sourcemap: true,
        platform: "node",
        format: "esm",
      });
      execFileSync(process.execPath, [outfile], { env: { NODE_V8_COVERAGE: raw } });
      const report = fs.readFileSync(`${raw}/${fs.readdirSync(raw)[0]}`, "utf8");
      const ran = new Set<number>();
      addCovered(JSON.parse(report) as ProcessCoverage, new Map([[pathToFileURL(file).href, ran]]));
      const lines = await codeLines(file, SOURCE);
      assert.deepEqual(lines, [3, 4, 5, 6, 8, 9, 11]);
      assert.deepEqual(
        lines.filter((line) => !ran.has(line)),
        [5, 8, 9],
      );
    } finally {
      fs.rmSync(dir, { recursive: true });
    }
  });
});
