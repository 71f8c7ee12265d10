import assert from "node:assert/strict";
import { readFileSync } from "node:fs";
import { cliReference, REFERENCE_FILE } from "./cli-reference.ts";

describe("docs/cli-reference.md", () => {
  it("is what `npm run docs` generates from the commands", async () => {
    const text = await cliReference();
    assert.match(text, /^## swarm service create\n[^#]*`--replicas/m);
    assert.equal(readFileSync(REFERENCE_FILE, "utf8"), text);
  });
});
