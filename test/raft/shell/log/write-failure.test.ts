import assert from "node:assert/strict";
import { execFile } from "node:child_process";
import { mkdtemp, rm } from "node:fs/promises";
import { tmpdir } from "node:os";
import { join } from "node:path";
import { promisify } from "node:util";
import { LevelLogStore } from "../../../../raft/shell/log/level-log-store.ts";
import { storageError } from "../../../../raft/shell/log/storage-error.ts";
import { assertError } from "../../../assert-error.ts";

/** Maximum file size, in the shell's blocks of 512 bytes: enough for the journal, but not for twice its size. */
const LIMIT_BLOCKS = 3000;

describe("a log store whose disk writes fail", () => {
  let directory: string;
  beforeEach(async () => {
    directory = await mkdtemp(join(tmpdir(), "skep-log-"));
  });
  afterEach(() => rm(directory, { recursive: true }));

  it("fails permanently with a typed error, and keeps everything it acknowledged", async () => {
    const script = join(import.meta.dirname, "write-until-failure.ts");
    const command = `ulimit -f ${LIMIT_BLOCKS}; exec "$0" "$1" "$2"`;
    const args = ["-c", command, process.execPath, script, directory];
    const { stdout } = await promisify(execFile)("sh", args);
    const { code, again, lastIndex } = JSON.parse(stdout);
    assert.equal(code, "internal");
    assert.equal(again, "refused");
    assert.ok(lastIndex > 200, `${lastIndex} entries fitted`);
    const store = await LevelLogStore.open({ directory });
    assert.equal(store.lastIndex, lastIndex);
    await store.close();
  });

  it("says what to do about a full disk", () => {
    const cause = Object.assign(new Error("IO error: 000005.log: No space left on device"), {
      code: "LEVEL_IO_ERROR",
    });
    const error = storageError("writing the Raft log in", "/var/lib/x", cause);
    assertError(error, { code: "exhausted", mentions: ["/var/lib/x", "docker system df"] });
  });
});
