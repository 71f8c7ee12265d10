import assert from "node:assert/strict";
import fs from "node:fs";
import { skipWhere } from "../../skip-where.ts";
import { TreeWorld } from "./tree-world.ts";

describe("an incremental set", () => {
  it("copies a file that has too many links", async function () {
    skipWhere(this, process.getuid?.() === 0 ? "" : "only root can keep the owners of files");
    this.timeout(600_000);
    const world = await new TreeWorld().open("m1");
    await using _ = { [Symbol.asyncDispose]: () => world.close() };
    const crowded = world.dataOf(await world.save(), "rows");
    const links = fs.mkdtempSync(world.path("links-"));
    for (let at = 0; at < 30_000; at++) fs.linkSync(crowded, `${links}/${at}`);
    const second = await world.save();
    assert.equal(fs.statSync(world.dataOf(second, "rows")).nlink, 1);
    await world.mustRestore(second);
  });
});
