import assert from "node:assert/strict";
import { mkdtemp, rm, writeFile } from "node:fs/promises";
import { tmpdir } from "node:os";
import { join } from "node:path";
import { INPUT_BYTES_MAX, readInput } from "../../lib/read-input.ts";

describe("a file that a user names", () => {
  let directory: string;
  beforeEach(async () => {
    directory = await mkdtemp(join(tmpdir(), "skep-input-"));
  });
  afterEach(() => rm(directory, { recursive: true }));

  it("is read whole up to the limit, and refused one byte beyond it", async () => {
    const file = join(directory, "large");
    const content = Buffer.alloc(INPUT_BYTES_MAX, "abc");
    await writeFile(file, content);
    assert.ok(content.equals(await readInput(file)));
    await writeFile(file, "d", { flag: "a" });
    await assert.rejects(readInput(file), /large is larger than 16 MiB/);
  });

  it("is refused if it is endless", async () => {
    await assert.rejects(readInput("/dev/zero"), /\/dev\/zero is larger than 16 MiB/);
  });
});
