import assert from "node:assert/strict";
import { spawnSync } from "node:child_process";
import { once } from "node:events";
import fs from "node:fs";
import os from "node:os";
import path from "node:path";
import { Readable } from "node:stream";
import {
  BRIEF,
  MESSAGES_CHARS_MAX,
  runProgram,
  startProgram,
  tryProgram,
} from "../../lib/run-program.ts";
import { failureOfSync } from "../../lib/spawn.ts";

const ROOT = path.join(import.meta.dirname, "..", "..");
const sh = (script: string): readonly string[] => ["sh", "-c", script];

describe("running a program", () => {
  it("passes the input, and returns the exit code and both outputs", async () => {
    const input = Readable.from(["in"]);
    assert.deepEqual(await tryProgram(sh("cat; echo why >&2; exit 3"), { ...BRIEF, input }), {
      code: 3,
      out: "in",
      messages: "why",
    });
  });

  it("closes standard input if there is no input", async () => {
    assert.equal(await runProgram(sh("cat; printf done"), BRIEF), "done");
  });

  it("reports a failure with standard error, or else with the exit code", async () => {
    await assert.rejects(runProgram(sh("echo why >&2; false"), BRIEF), /sh failed: why$/);
    await assert.rejects(runProgram(sh("exit 4"), BRIEF), /sh failed: exit code 4$/);
    await assert.rejects(runProgram(["/no/such/program"], BRIEF), { code: "ENOENT" });
  });

  it("keeps only the end of standard error", async () => {
    const { messages } = await tryProgram(sh("seq 100000 >&2"), BRIEF);
    assert.ok(messages.endsWith("\n100000") && messages.length <= MESSAGES_CHARS_MAX);
  });

  it("kills a program whose output exceeds the limit", async () => {
    const run = tryProgram(["yes"], { ...BRIEF, outputCharsMax: 1_000 });
    await assert.rejects(run, { code: "exhausted" });
  });

  it("kills a program that ignores SIGTERM at the time limit", async () => {
    const run = runProgram(sh("trap '' TERM; exec sleep 1000"), { timeoutMs: 50 });
    await assert.rejects(run, { code: "deadline" });
  });

  it("stops waiting on abort, although a child of the program holds its pipes", async () => {
    const abort = new AbortController();
    const script = sh("exec 3<&0; (echo started; cat <&3) & wait");
    const { child, exit } = startProgram(script, { signal: abort.signal }, () =>
      abort.abort("stop"),
    );
    await assert.rejects(exit, (reason) => reason === "stop");
    assert.equal(child.signalCode, "SIGKILL");
  });

  it("kills the children of a detached program when it exits", async () => {
    const { child, exit } = startProgram(sh("sleep 1000 &"), { ...BRIEF, detached: true });
    assert.ok(child.stdout);
    // The pipe closes when its last writer has ended.
    await once(child.stdout.resume(), "close");
    assert.equal(await exit, 0);
  });

  it("returns the reason of a failure when run synchronously", () => {
    assert.equal(failureOfSync(["true"], BRIEF.timeoutMs), undefined);
    assert.equal(failureOfSync(sh("echo why >&2; false"), BRIEF.timeoutMs), "why");
    assert.match(failureOfSync(["sleep", "1000"], 50) ?? "", /ETIMEDOUT/);
  });

  it("through node:child_process is refused by lint", () => {
    const dir = fs.mkdtempSync(path.join(os.tmpdir(), "skep-lint-"));
    try {
      const { rules } = JSON.parse(fs.readFileSync(path.join(ROOT, ".oxlintrc.json"), "utf8")) as {
        readonly rules: Readonly<Record<string, unknown>>;
      };
      const rule = "eslint/no-restricted-imports";
      const lines = [
        'export { execFile } from "node:child_process";',
        'export { fork } from "child_process";',
        'export const later = import("node:child_process");',
        'export type { ChildProcess } from "node:child_process";',
      ];
      fs.writeFileSync(
        path.join(dir, ".oxlintrc.json"),
        JSON.stringify({ rules: { [rule]: rules[rule] } }),
      );
      fs.writeFileSync(path.join(dir, "a.ts"), lines.join("\n"));
      const oxlint = path.join(ROOT, "node_modules/.bin/oxlint");
      const { stdout } = spawnSync(oxlint, ["--format=unix"], { cwd: dir, encoding: "utf8" });
      assert.deepEqual(stdout.match(/a\.ts:\d+/g)?.toSorted(), ["a.ts:1", "a.ts:2", "a.ts:3"]);
    } finally {
      fs.rmSync(dir, { recursive: true });
    }
  });
});
