import assert from "node:assert/strict";
import { mkdtemp, rm } from "node:fs/promises";
import { tmpdir } from "node:os";
import { join } from "node:path";
import { text } from "node:stream/consumers";
import { Level } from "level";
import { withoutInheritedFiles } from "../../lib/inherited-files.ts";
import { spawn } from "../../lib/spawn.ts";

describe("a child of a process that has a database open", () => {
  let dir: string;
  let db: Level;
  before(async () => {
    dir = await mkdtemp(join(tmpdir(), "skep-inherited-"));
    db = new Level(dir);
    await db.open();
  });
  after(async () => {
    await db.close();
    await rm(dir, { recursive: true });
  });

  it("inherits its standard streams, and none of the database's files", async () => {
    const child = spawn("/bin/sh", []);
    child.stdin.end("ls -l /proc/self/fd/\n");
    const listing = await text(child.stdout);
    assert.match(listing, / 0 -> socket:/);
    assert.ok(!listing.includes(dir), listing);
  });

  it("gets /dev/null from a descriptor that need not be moved first", () => {
    const stdio = withoutInheritedFiles(["pipe", "pipe", "pipe", "ipc"]);
    assert.deepEqual(stdio.slice(0, 4), ["pipe", "pipe", "pipe", "ipc"]);
    assert.ok(Array.isArray(stdio));
    const sources = stdio.filter((one) => typeof one === "number");
    assert.ok(sources.length > 0 && sources.every((fd) => fd >= stdio.length), sources.join());
  });
});
