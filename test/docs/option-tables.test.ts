import assert from "node:assert/strict";
import { readFileSync } from "node:fs";
import { API_FILE, withOptionTables } from "./option-tables.ts";

describe("docs/api.md", () => {
  it("has the option tables that `npm run docs` generates", () => {
    const page = readFileSync(API_FILE, "utf8");
    assert.match(page, /^\| `skep.devices` \| `--device` \|.*admins only; blocks export \|$/m);
    assert.equal(page, withOptionTables(page));
  });
});
