import assert from "node:assert/strict";
import { mkdtemp, open, readFile, rm, stat } from "node:fs/promises";
import { tmpdir } from "node:os";
import { join } from "node:path";
import { LOG_FILE_BYTES_MAX, rotateLogFile } from "../../lib/log-file.ts";

describe("the log file of a detached process", () => {
  it("is rotated when it is large, but only if the process writes to it", async () => {
    const dir = await mkdtemp(join(tmpdir(), "skep-log-file-"));
    const path = join(dir, "log");
    try {
      await using file = await open(path, "a");
      await using other = await open(join(dir, "other"), "a");
      await file.truncate(LOG_FILE_BYTES_MAX - 1);
      await rotateLogFile(path, file.fd);
      await file.write("x");
      await rotateLogFile(path, other.fd);
      assert.equal((await stat(path)).size, LOG_FILE_BYTES_MAX);
      await rotateLogFile(path, file.fd);
      await file.write("next");
      assert.equal(await readFile(path, "utf8"), "next");
      assert.equal((await stat(`${path}.1`)).size, LOG_FILE_BYTES_MAX);
    } finally {
      await rm(dir, { recursive: true });
    }
  });
});
