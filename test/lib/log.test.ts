import assert from "node:assert/strict";
import { spawnSync } from "node:child_process";
import { closeSync, openSync } from "node:fs";

const LOGS = `
  import { openLog } from "./lib/log.ts";
  const log = openLog({ format: "text" });
  for (let i = 0; i < 200; i++) log.info({ i }, "a line that finds no room");
  await new Promise((resolve) => setTimeout(resolve, 50));
  console.log("goes on");`;

describe("the log", () => {
  it("drops lines on a full disk, without ending the process", () => {
    const full = openSync("/dev/full", "w");
    try {
      const { status, stdout } = spawnSync(
        process.execPath,
        ["--input-type=module", "--eval", LOGS],
        { stdio: ["ignore", "pipe", full], encoding: "utf8" },
      );
      assert.deepEqual([status, stdout], [0, "goes on\n"]);
    } finally {
      closeSync(full);
    }
  });
});
