import assert from "node:assert/strict";
import { chooseTests, TESTS_PER_FILE_MAX, type Choice } from "./choose.ts";
import { rowsOf } from "./table.ts";

const rows = rowsOf(`# Testing

## What to run

| change | tests | parts |
|---|---|---|
| \`cli/\`, \`docs/\` | \`cli/\`, \`docs/\` | \`story\` |
| \`lib/\` | \`lib/\` | |
| \`lib/deep/\` | \`cli/\` | |
`);

/** A file that imports these, which are given from the top of the checkout. */
function importing(file: string, ...others: readonly string[]): [string, string] {
  const up = "../".repeat(file.split("/").length - 1);
  return [file, others.map((other) => `import { a } from "${up}${other}";\n`).join("")];
}

const SOURCES = [
  importing("lib/words.ts", "lib/letters.ts"),
  importing("lib/letters.ts", "lib/words.ts"),
  importing("cli/program.ts", "cli/up.ts", "cli/render.ts", "lib/far.ts", "lib/deep/a.ts"),
  importing("test/lib/other.test.ts", "lib/deep/a.ts"),
  importing("test/cli/harness.ts", "cli/program.ts"),
  importing("test/cli/logs.test.ts", "test/cli/harness.ts"),
  importing("test/cli/up.test.ts", "test/cli/harness.ts"),
  importing("test/lib/split.test.ts", "lib/words.ts"),
];

function choose(changed: string, ...more: readonly [string, string][]): Choice {
  return chooseTests(changed.split(" "), { rows, sources: new Map([...SOURCES, ...more]) });
}

describe("the watch mode's choice of tests", () => {
  for (const [what, changed, run] of [
    ["a changed test", "test/cli/up.test.ts", "cli/up"],
    ["the tests that import the file", "lib/words.ts", "lib/split"],
    ["the test with the file's name, and not all that share its harness", "cli/up.ts", "cli/up"],
    ["the closest tests if none imports the file, also in a cycle", "lib/letters.ts", "lib/split"],
    ["the tests of the innermost folder's row", "lib/deep/a.ts", "cli/logs cli/up"],
    ["the users of a harness", "test/cli/harness.ts", "cli/logs cli/up"],
    ["tests of other folders if none of the row's loads the file", "lib/far.ts", "cli/logs cli/up"],
    ["the row's tests for a file that cannot be imported", "lib/a.json", "lib/other lib/split"],
    ["the tests beside expected output", "test/cli/golden/up.txt", "cli/up cli/logs"],
    ["each test once", "cli/up.ts test/cli/up.test.ts lib/words.ts", "cli/up lib/split"],
  ] as const)
    it(`has ${what}`, () => {
      assert.deepEqual(choose(changed), {
        run: run.split(" ").map((name) => `test/${name}.test.ts`),
        left: [],
        untested: [],
        needsBuild: false,
      });
    });

  it("prefers a test whose suite is about the file to others with the same harness", () => {
    const [test, imports] = importing("test/cli/tables.test.ts", "test/cli/harness.ts");
    const { run } = choose("cli/render.ts", [test, `${imports}describe("swarm render: rows"`]);
    assert.deepEqual(run, [test]);
  });

  it("follows imports on demand, and none of types", () => {
    const { run } = choose(
      "lib/new.ts",
      ["test/lib/late.test.ts", 'await import("../../lib/new.ts");'],
      ["test/lib/types.test.ts", 'import type { A } from "../../lib/new.ts";'],
    );
    assert.deepEqual(run, ["test/lib/late.test.ts"]);
  });

  it("names slow tests instead of running them, and runs the closest quick ones", () => {
    const slow = ["test/cli/render.long.test.ts", "test/docs/examples/a.test.ts"];
    const { run, left } = choose(
      "cli/render.ts",
      ...slow.map((test) => importing(test, "cli/render.ts")),
    );
    assert.deepEqual([run, left], [["test/cli/logs.test.ts", "test/cli/up.test.ts"], slow]);
  });

  it("is bounded, keeps the tests with the most similar paths, and names the others", () => {
    const many = Array.from({ length: TESTS_PER_FILE_MAX }, (_, at) => `test/lib/${at}.test.ts`);
    const tests = [...many, "test/lib/new-ways.test.ts"];
    const { run, left } = choose("lib/new.ts", ...tests.map((one) => importing(one, "lib/new.ts")));
    assert.deepEqual([run, left], [[tests.at(-1), ...many.slice(0, -1)], many.slice(-1)]);
  });

  it("names files without tests, and runs no test that was removed", () => {
    const files = ["LICENSE", "lib/unused.ts", "test/cli/removed.test.ts"];
    const { run, untested } = choose(files.join(" "));
    assert.deepEqual([run, untested], [[], files]);
  });

  it("needs a build only if a chosen test starts a built program", () => {
    const built = "dist";
    const more: [string, string][] = [
      ["test/system/programs.ts", `path.join(ROOT, "${built}", "cli", "main.js")`],
      importing("test/cli/main.test.ts", "test/system/programs.ts"),
    ];
    assert.equal(choose("cli/main.ts", ...more).needsBuild, true);
    assert.equal(choose("cli/up.ts", ...more).needsBuild, false);
  });
});
