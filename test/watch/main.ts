/** `npm run test:watch` (docs/testing.md). mocha's own watch mode cannot load ES modules again, and runs all tests. */
import { spawnSync } from "node:child_process";
import fs from "node:fs";
import path from "node:path";
import { sleep, systemClock } from "../../lib/clock.ts";
import { messageOf } from "../../lib/errors.ts";
import { readIfThere } from "../../lib/read-if-there.ts";
import { Changes, namesFromGit } from "./changes.ts";
import { chooseTests, type Tree } from "./choose.ts";
import { rowsOf, TABLE_PAGE } from "./table.ts";

const ROOT = path.join(import.meta.dirname, "../..");
const LOOK_EVERY_MS = 400;
const NAMES_SHOWN_MAX = 4;

function readTree(): Tree {
  const sources = new Map<string, string>();
  for (const file of namesFromGit(ROOT, "ls-files", "-co", "--exclude-standard")) {
    // Git also lists files that were removed since the commit.
    const content = /\.tsx?$/.test(file) && readIfThere(path.join(ROOT, file));
    if (content) sources.set(file, content.toString());
  }
  return { sources, rows: rowsOf(fs.readFileSync(path.join(ROOT, TABLE_PAGE), "utf8")) };
}

function show(title: string, files: readonly string[]): void {
  const more = files.length - NAMES_SHOWN_MAX;
  const names = files.slice(0, NAMES_SHOWN_MAX).join(" ");
  if (files.length > 0) console.log(`${title}: ${names}${more > 0 ? ` and ${more} more` : ""}`);
}

/** Runs Node.js to its end, because tests that are interrupted leave processes and files behind. */
function succeeds(...args: readonly string[]): boolean {
  const { status, error } = spawnSync(process.execPath, args, { cwd: ROOT, stdio: "inherit" });
  if (error) throw error;
  return status === 0;
}

/** Whether `dist/` is known to be up to date. */
let isBuilt = false;

/** Returns the outcome, in words. */
function test(changed: readonly string[]): string {
  if (changed.some((file) => !/^(?:test|docs)\//.test(file))) isBuilt = false;
  const { run, left, untested, needsBuild } = chooseTests(changed, readTree());
  show("\nchanged", changed);
  show("no tests for", untested);
  show("running", run);
  if (needsBuild && !isBuilt) {
    console.log("building, because a test starts swarm or swarmd");
    isBuilt = succeeds("tools/build.ts");
    if (!isBuilt) return "The build FAILED.";
  }
  const mocha = ["node_modules/mocha/bin/mocha.js", "--posix-exit-codes", "--reporter=dot"];
  const hasPassed = run.length > 0 && succeeds(...mocha, ...process.argv.slice(2), ...run);
  show("not run, because they are slow or many (npx mocha FILE runs one)", left);
  if (run.length === 0) return "No test was run.";
  return hasPassed ? "Passed." : "FAILED.";
}

const changes = new Changes(ROOT);
console.log("Runs the tests of uncommitted changes, and again at each save. Ctrl-C ends it.");
for (const { signal } = new AbortController(); ; await sleep(systemClock, LOOK_EVERY_MS, signal)) {
  const changed = changes.take();
  if (changed.length === 0) continue;
  try {
    console.log(`${test(changed)} Waiting for changes.`);
  } catch (error) {
    // The next save may repair it, as when the table is being edited.
    console.error(`FAILED: ${messageOf(error)}`);
  }
}
