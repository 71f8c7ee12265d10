import assert from "node:assert/strict";
import { mkdtempSync, rmSync, statSync } from "node:fs";
import { tmpdir } from "node:os";
import { dirname, join } from "node:path";
import { make } from "../../../proto/codec.ts";
import { TaskFileDir } from "../../../worker/runtime/task-files.ts";

describe("the files of a task", () => {
  it("have the modes that the service specifies, regardless of the umask, and never the setuid bit", () => {
    const dir = mkdtempSync(join(tmpdir(), "skep-files-"));
    const umask = process.umask(0o077);
    try {
      const files = [0, 0o660, 0o4777].map((mode) => ({
        kind: "secret" as const,
        target: make("FileTarget", { name: `in/${mode}`, mode }),
        data: Buffer.from("value"),
      }));
      const paths = new TaskFileDir(join(dir, "files"))
        .write("t1", files, null)
        .map(({ path }) => path);
      const all = [...paths, dirname(paths[0]!), join(dir, "files", "t1"), join(dir, "files")];
      assert.deepEqual(
        all.map((path) => (statSync(path).mode & 0o7777).toString(8)),
        ["444", "660", "777", "755", "700", "711"],
      );
    } finally {
      process.umask(umask);
      rmSync(dir, { recursive: true });
    }
  });
});
