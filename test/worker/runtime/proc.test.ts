import assert from "node:assert/strict";
import { spawn } from "node:child_process";
import { once } from "node:events";
import { findMarked, WORKER_MARK } from "../../../worker/runtime/proc.ts";

describe("the search for a worker's processes", () => {
  it("finds a process in the middle of an exec", async () => {
    const worker = `proc-test-${process.pid}`;
    const again = 'exec /bin/sh -c "$0" "$0"';
    const env = { [WORKER_MARK]: worker };
    const child = spawn("/bin/sh", ["-c", again, again], { env, stdio: "ignore" });
    try {
      await once(child, "spawn");
      for (let search = 0; search < 100; search++)
        assert.deepEqual(
          (await findMarked(worker)).map(({ pid }) => pid),
          [child.pid],
        );
    } finally {
      child.kill("SIGKILL");
    }
  });
});
