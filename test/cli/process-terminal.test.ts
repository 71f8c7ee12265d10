import assert from "node:assert/strict";
import { spawn } from "node:child_process";
import { createInterface } from "node:readline";
import { readStat } from "../../worker/runtime/proc.ts";
import { eventually } from "../fakes/eventually.ts";

const MODULE = new URL("../../cli/process-terminal.ts", import.meta.url).href;

/** Prints each signal that it would pass on, until its input ends. */
const PROGRAM = `
import { processTerminal } from ${JSON.stringify(MODULE)};
processTerminal({}).onSignal((name) => console.log(name));
process.stdin.resume();
console.log("ready");`;

/** Only ends a process that a signal has stopped. */
const HANG_MS = 30_000;

describe("the terminal of a process", () => {
  it("passes signals on, including those of job control, is not ended by them, and stops after Ctrl-Z", async () => {
    using child = spawn(process.execPath, ["--input-type=module", "--eval", PROGRAM], {
      stdio: ["pipe", "pipe", "inherit"],
      timeout: HANG_MS,
      killSignal: "SIGKILL",
    });
    const lines = createInterface(child.stdout)[Symbol.asyncIterator]();
    assert.equal((await lines.next()).value, "ready");
    for (const name of [
      "SIGTSTP",
      "SIGCONT",
      "SIGHUP",
      "SIGQUIT",
      "SIGABRT",
      "SIGUSR1",
      "SIGUSR2",
      "SIGALRM",
      "SIGVTALRM",
      "SIGPROF",
      "SIGIO",
      "SIGPWR",
      "SIGWINCH",
    ] as const) {
      child.kill(name);
      assert.equal((await lines.next()).value, name);
      if (name === "SIGTSTP")
        await eventually("it has stopped", () => readStat(child.pid!)?.state === "T");
    }
  });
});
