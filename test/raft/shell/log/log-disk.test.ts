import assert from "node:assert/strict";
import fs from "node:fs";
import os from "node:os";
import path from "node:path";
import { LogDisk } from "../../../../raft/shell/log/log-disk.ts";
import { isDamaged, storageError } from "../../../../raft/shell/log/storage-error.ts";

describe("errors of a Raft log whose path has the words of other errors", () => {
  let directory: string;
  beforeEach(() => {
    directory = fs.mkdtempSync(path.join(os.tmpdir(), "block ENOSPC: No space left on device "));
  });
  afterEach(() => fs.rmSync(directory, { recursive: true }));
  const open = async (): Promise<LogDisk> => (await LogDisk.open({ directory })).disk;

  it("tell a lock from damage", async () => {
    const disk = await open();
    await assert.rejects(open(), { code: "failed-precondition" });
    await disk.close(true);
    fs.writeFileSync(path.join(directory, "log/CURRENT"), "MANIFEST-999999\n");
    await assert.rejects(open(), isDamaged);
  });

  it("tell a full disk from a failing one", () => {
    const codeFor = (code: string, message: string): string =>
      storageError("writing", directory, Object.assign(new Error(message), { code })).code;
    const ofLevel = (text: string): string =>
      codeFor("LEVEL_IO_ERROR", `IO error: ${directory}/1.log: ${text}`);
    assert.equal(ofLevel("No space left on device"), "exhausted");
    assert.equal(ofLevel("Input/output error"), "internal");
    assert.equal(codeFor("EDQUOT", ""), "exhausted");
    assert.equal(codeFor("EIO", `EIO: i/o error, open '${directory}'`), "internal");
  });
});
