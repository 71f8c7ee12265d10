import assert from "node:assert/strict";
import { run, SWARM } from "./swarm-process.ts";

describe("a command", function () {
  this.timeout(30_000);

  it("says why its output cannot be written, without a stack trace", async () => {
    const script = '"$0" "$1" --help >/dev/full';
    const { code, err } = await run("sh", ["-c", script, process.execPath, SWARM]);
    assert.match(err, /^swarm: cannot write output: ENOSPC.*\n$/);
    assert.equal(code, 1);
  });

  it("names an input that is a directory", async () => {
    const { code, err } = await run(process.execPath, [SWARM, "backup", "volume", "verify", "/"]);
    assert.match(err, /cannot read \/: it is a directory/);
    assert.equal(code, 1);
  });
});
