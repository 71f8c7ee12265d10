import assert from "node:assert/strict";
import { readFileSync } from "node:fs";

const read = (file: string) => readFileSync(new URL(`../../${file}`, import.meta.url), "utf8");

describe("docs/troubleshooting.md", () => {
  it("lists exactly the codes of the type FindingCode", () => {
    const typed = read("contract/api/finding-codes.ts").match(/(?<=\| ")[\w-]+/g);
    const tables = read("docs/troubleshooting.md")
      .match(/^\| code \|.*\n(?:\|.*\n)+/gm)
      ?.join("");
    const listed = tables?.match(/^\| `[^|]+/gm)?.flatMap((cell) => cell.match(/[\w-]+/g) ?? []);
    assert.ok(typed);
    assert.deepEqual(listed?.toSorted(), typed.toSorted());
  });
});
