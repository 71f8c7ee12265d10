/** `npm run coverage` (docs/testing.md). */
import { execFileSync, spawnSync } from "node:child_process";
import fs from "node:fs";
import os from "node:os";
import path from "node:path";
import { pathToFileURL } from "node:url";
import { addCovered, codeLines, type ProcessCoverage } from "./lines.ts";

const NOT_PRODUCT = /^(test|bench|docs|tools)\/|^proto\/(generated|descriptor|build)\.ts|\.d\.ts$/;

interface Row {
  readonly file: string;
  readonly total: number;
  readonly missed: readonly number[];
}

function summary(name: string, rows: readonly Row[]): string {
  const total = rows.reduce((sum, row) => sum + row.total, 0);
  const ran = rows.reduce((left, row) => left - row.missed.length, total);
  return `${((100 * ran) / total).toFixed(1).padStart(5)} % ${`${ran}/${total}`.padStart(12)}  ${name}`;
}

const files = execFileSync("git", ["ls-files", "-co", "--exclude-standard", "*.ts", "*.tsx"])
  .toString()
  .split("\n")
  .filter((file) => fs.existsSync(file) && !NOT_PRODUCT.test(file));
const covered = new Map(files.map((file) => [pathToFileURL(file).href, new Set<number>()]));

execFileSync("npm", ["run", "--silent", "build"], { stdio: "inherit" });
const raw = fs.mkdtempSync(path.join(os.tmpdir(), "skep-coverage-"));
// Some tests start programs as another user.
fs.chmodSync(raw, 0o1733);
const args = process.argv.slice(2);
const { status } = spawnSync(
  "npm",
  args.length > 0 ? ["exec", "--", "mocha", ...args] : ["test", "--ignore-scripts"],
  { stdio: "inherit", env: { ...process.env, NODE_V8_COVERAGE: raw } },
);
for (const name of fs.readdirSync(raw)) {
  try {
    addCovered(
      JSON.parse(fs.readFileSync(path.join(raw, name), "utf8")) as ProcessCoverage,
      covered,
    );
  } catch (error) {
    if (!(error instanceof SyntaxError)) throw error;
    console.warn(`${name} is incomplete and not counted: its process was killed while writing it`);
  }
}
fs.rmSync(raw, { recursive: true });

const rows: Row[] = [];
for (const file of files) {
  const lines = await codeLines(file, fs.readFileSync(file, "utf8"));
  const ran = covered.get(pathToFileURL(file).href);
  if (lines.length > 0)
    rows.push({ file, total: lines.length, missed: lines.filter((line) => !ran?.has(line)) });
}
const byFile = rows
  .toSorted((a, b) => b.missed.length / b.total - a.missed.length / a.total)
  .map((row) => `${summary(row.file, [row])}  ${row.missed.join(",")}\n`);
fs.mkdirSync("coverage", { recursive: true });
fs.writeFileSync("coverage/files.txt", byFile.join(""));
for (const folder of new Set(rows.map(({ file }) => file.replace(/\/.*/, "/")))) {
  const inside = rows.filter(({ file }) => file.startsWith(folder));
  console.log(summary(folder, inside));
}
console.log(summary("total; each file is in coverage/files.txt", rows));
process.exitCode = status ?? 1;
