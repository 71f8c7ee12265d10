import assert from "node:assert/strict";
import { errorExcerpt } from "../../../client/logs/error-excerpt.ts";

const times = (...lines: string[]): string[] => Array.from({ length: 6 }, () => lines).flat();

describe("the excerpt of a failed task's output", () => {
  for (const [language, error, trace] of [
    ["Node.js", "TypeError: no host", [...times("    at f (a.js:1:1)"), "", "Node.js v26.0.0"]],
    ["Java", "Caused by: java.io.IOException: closed", times("\tat A.b(A.java:1)")],
    ["PHP", "PHP Fatal error: Uncaught no host", ["Stack trace:", ...times("#0 a.php(1): f()")]],
    [
      "Go",
      "panic: no host",
      ["", "goroutine 1 [running]:", ...times("main.f()", "\t/a.go:1 +0x1d"), "exit status 2"],
    ],
  ] as const)
    it(`begins with the error above a stack trace of ${language}`, () => {
      assert.equal(errorExcerpt(["listening", error, ...trace], 3)[0], error);
    });

  it("ends with the error below a stack trace of Python", () => {
    const output = ["Traceback:", ...times('  File "a.py"', "    f()"), "KeyError: 'HOST'", ""];
    assert.equal(errorExcerpt(output, 3).at(-1), "KeyError: 'HOST'");
  });

  it("is the end of the output if the program has survived its last error", () => {
    const end = ["retrying", "connected", "shutting down"];
    assert.deepEqual(errorExcerpt(["Error: refused", ...times("    at f"), ...end], 3), end);
  });
});
