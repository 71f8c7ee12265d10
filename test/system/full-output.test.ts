import assert from "node:assert/strict";
import { run, SWARM } from "./swarm-process.ts";

describe("a command whose output cannot be written", function () {
  this.timeout(30_000);

  it("fails with the cause, and without a stack trace", async () => {
    const script = '"$0" "$1" --help >/dev/full';
    const { code, err } = await run("sh", ["-c", script, process.execPath, SWARM]);
    assert.match(err, /^swarm: cannot write output: ENOSPC.*\n$/);
    assert.equal(code, 1);
  });
});
