import assert from "node:assert/strict";
import fs from "node:fs";
import path from "node:path";
import { ROOT } from "../docs/blocks.ts";
import { namesFromGit } from "./changes.ts";
import { SLOW_FOLDERS } from "./choose.ts";
import { rowFor, rowsOf, TABLE_PAGE } from "./table.ts";

const read = (file: string): string => fs.readFileSync(path.join(ROOT, file), "utf8");

describe("the table of what to run", () => {
  const rows = rowsOf(read(TABLE_PAGE));
  const files = namesFromGit(ROOT, "ls-files", "-co", "--exclude-standard");
  const tests = files.filter((file) => file.endsWith(".test.ts"));

  it("has a row for every folder", () => {
    const missing = files.filter((file) => /^(?!test\/)\w+\//.test(file) && !rowFor(rows, file));
    assert.deepEqual(missing, []);
  });

  it("names only folders, tests and parts that exist", () => {
    const isEmpty = (all: readonly string[]) => (folder: string) =>
      !all.some((file) => file.startsWith(folder));
    const release = read(".ci/release");
    const wrong = rows.flatMap((row) => [
      ...row.folders.filter(isEmpty(files)),
      ...row.tests.filter(isEmpty(tests)),
      ...row.parts.filter((part) => !release.includes(`\npart_${part}() {`)),
    ]);
    assert.deepEqual(wrong, []);
  });

  it("leaves out the same tests in the watch mode as in npm test", () => {
    const { scripts } = JSON.parse(read("package.json")) as { scripts: { test: string } };
    assert.deepEqual(scripts.test.match(/(?<=--ignore ')[^']+/g), [
      "**/*.long.test.ts",
      `test/{${SLOW_FOLDERS.join(",")}}/**`,
    ]);
  });
});
