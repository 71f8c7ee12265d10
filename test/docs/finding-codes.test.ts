import assert from "node:assert/strict";
import { readFileSync } from "node:fs";

const read = (file: string) => readFileSync(new URL(`../../${file}`, import.meta.url), "utf8");

describe("docs/operations-reference.md", () => {
  it("lists exactly the codes of the type FindingCode", () => {
    const typed = read("contract/api/finding-codes.ts").match(/(?<=\| ")[\w-]+/g);
    const table = /^\| code \|.*\n(?:\|.*\n)+/m.exec(read("docs/operations-reference.md"))?.[0];
    const listed = table?.match(/^\| `[^|]+/gm)?.flatMap((cell) => cell.match(/[\w-]+/g) ?? []);
    assert.ok(typed);
    assert.deepEqual(listed?.toSorted(), typed.toSorted());
  });
});
