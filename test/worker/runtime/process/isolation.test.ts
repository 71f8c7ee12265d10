import assert from "node:assert/strict";
import { spawnSync } from "node:child_process";
import { plainStart } from "../../../../worker/runtime/process/isolation.ts";

describe("a program without a sandbox", () => {
  it("gets its configured variables, and none of swarmd's others", () => {
    const env = { PATH: "/usr/bin:/bin", skep: "mine", code: "7" };
    const program = { command: ["/usr/bin/env"], env, cwd: "/", ulimits: [] };
    const { argv, env: given } = plainStart(program, { MARK: "x" });
    const [file = "", ...args] = argv;
    const { stdout } = spawnSync(file, args, {
      // Node.js adds this variable unless the key is present.
      env: { NODE_V8_COVERAGE: undefined, ...given },
      encoding: "utf8",
      stdio: ["ignore", "pipe", "pipe", "pipe", "pipe"],
    });
    const found = stdout.trim().split("\n");
    const shells = /^(?:PWD|OLDPWD|SHLVL|_)=/; // what shells set themselves
    assert.deepEqual(found.filter((line) => !shells.test(line)).toSorted(), [
      "MARK=x",
      "PATH=/usr/bin:/bin",
      "code=7",
      "skep=mine",
    ]);
  });
});
