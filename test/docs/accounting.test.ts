import assert from "node:assert/strict";
import { execFileSync } from "node:child_process";
import fs from "node:fs";
import path from "node:path";
import { blocksIn, blocksOf, blockWith, ROOT, type Block } from "./blocks.ts";
import { assertHasExcerpt, assertShows, Example } from "./example.ts";
import { DEVELOPER_COMMANDS, DIAGRAMS, RUN_ELSEWHERE, type Blocks } from "./not-run-here.ts";

/** Words of prose that a guide may have before its first example, and before the first one with output. */
const WORDS_BEFORE = { example: 70, output: 100 } as const;

const read = (file: string): string => fs.readFileSync(path.join(ROOT, file), "utf8");

/** The files of the checkout that match a pattern of git, also those that are not committed yet. */
function filesLike(pattern: string): readonly string[] {
  const list = ["ls-files", "--cached", "--others", "--exclude-standard", pattern];
  const files = execFileSync("git", list, { cwd: ROOT, encoding: "utf8" }).split("\n");
  return files.filter((file) => file !== "" && fs.existsSync(path.join(ROOT, file)));
}

/** The blocks that the tests in examples/ ask for. */
function runHere(): readonly Blocks[] {
  return filesLike("test/docs/examples/*.test.ts")
    .flatMap((file) => [...read(file).matchAll(/\bexample\(\s*"([^"]+)",\s*"([^"]+)",?\s*\)/g)])
    .map(([, page = "", words = ""]) => ({ page, words }));
}

/** The matching blocks, each with its position as `PAGE:LINE`. */
function resolve({
  page,
  words,
}: Blocks): readonly { readonly place: string; readonly text: string }[] {
  const blocks = words === undefined ? blocksOf(page) : [blockWith(page, words)];
  return blocks.map(({ line, text }) => ({ place: `${page.replace(/#.*/, "")}:${line}`, text }));
}

/** The number of words of prose above a block; infinite if there is no block. */
function wordsBefore(page: string, block: Block | undefined): number {
  if (!block) return Infinity;
  const above = read(page)
    .split("\n")
    .slice(0, block.line - 1)
    .join("\n");
  return above.replaceAll(/```[^]*?```|^(?: {4}|#).*/gm, "").match(/\S+/g)?.length ?? 0;
}

describe("the code blocks of the documents", () => {
  it("are each run by a test, or listed as not an example", () => {
    const known = [...runHere(), ...RUN_ELSEWHERE, ...DEVELOPER_COMMANDS, ...DIAGRAMS];
    const places = new Set(known.flatMap(resolve).map(({ place }) => place));
    const all = filesLike("*.md").flatMap((page) => resolve({ page }));
    assert.ok(all.length > 50, "the blocks are found");
    assert.deepEqual(
      all.map(({ place }) => place).filter((place) => !places.has(place)),
      [],
      "run these blocks in test/docs/examples/, or list them in test/docs/not-run-here.ts",
    );
  });

  it("open each guide, with their output", () => {
    const nav = /- Start:[^]*- Reference:/.exec(read("tools/manual/mkdocs.yml"))?.[0] ?? "";
    const guides = nav.match(/docs\/\S+/g) ?? [];
    assert.equal(guides.length, 16, "the guides are found");
    const late = ["README.md", ...guides].filter((page) => {
      const blocks = blocksOf(page);
      const shown = blocks.find(({ output }) => output);
      return (
        wordsBefore(page, blocks[0]) > WORDS_BEFORE.example ||
        wordsBefore(page, shown) > WORDS_BEFORE.output
      );
    });
    assert.deepEqual(
      late,
      [],
      "begin these pages with an example and its output (docs/testing.md)",
    );
  });

  it("have output only directly after them", () => {
    const output = '```text title="Output"\nb\n```';
    assert.deepEqual(blocksIn(`    a\n\n${output}`), [{ line: 1, text: "a", output: "b" }]);
    for (const before of ["", "    a\n\ntext", `    a\n\n${output}`])
      assert.throws(() => blocksIn(`${before}\n\n${output}`), /follows no example/);
  });

  it("may shorten their output, but not change its words", () => {
    const printed = "ID  STATE\nx1y2z3a4b5c6  Running 12 seconds ago on machine2";
    assertHasExcerpt(printed, "…\nabcdefghijk1 Running less than a second ago … machine1");
    assertHasExcerpt("web.1.5hc4vpsxmcuu", "web.1.q822n4i7kcum");
    assert.throws(() => assertHasExcerpt(printed, "… Failed"), /lines that are not in/);
  });

  it("that are run elsewhere have a test that names their page", () => {
    for (const { page, test } of RUN_ELSEWHERE)
      assert.ok(
        read(test).includes(path.basename(page).replace(/#.*/, "")),
        `${test} does not read ${page}`,
      );
  });

  it("with developer commands use no product commands, and only existing scripts", () => {
    const { scripts } = JSON.parse(read("package.json")) as { scripts: Record<string, string> };
    for (const { place, text } of DEVELOPER_COMMANDS.flatMap(resolve)) {
      assert.doesNotMatch(text, /^(?:npx )?(?:swarmd?|docker) /m, place);
      for (const [, script = ""] of text.matchAll(/\bnpm run (?:-s )?([\w:-]+)/g))
        assert.ok(script in scripts, `${place}: package.json has no script ${script}`);
    }
  });

  it("are found in fences, indented, and in lists", () => {
    const page = [
      "# T",
      "    a",
      "",
      "      b",
      "",
      "text",
      "    more text",
      "```sh",
      "c",
      "",
      "    d",
      "```",
      "- item",
      "",
      "      e",
      "",
      "  ~~~",
      "  f",
      "  ~~~",
    ];
    assert.deepEqual(blocksIn(page.join("\n")), [
      { line: 2, text: "a\n\n  b" },
      { line: 9, text: "c\n\n    d" },
      { line: 15, text: "e" },
      { line: 18, text: "f" },
    ]);
  });

  it("fail a test that leaves a line unused, misses a placeholder or gets other output", () => {
    const block = new Example("page.md", "one \\\n  NAME\ntwo\nup 5 s");
    assert.equal(block.next({ NAME: "web" }), "one \\\n  web");
    assert.throws(() => block.assertUsed(), /does not run these lines of page.md/);
    assert.throws(() => block.next({ NAME: "web" }), /no "NAME" in: two/);
    const shown = block.rest();
    block.assertUsed();
    assertShows("up   12 s", shown, /\d+/g);
    assert.throws(() => assertShows("down 5 s", shown, /\d+/g));
  });
});
