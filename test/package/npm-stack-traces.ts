/** Makes each program, thread and child process of an installation fail, and checks its stack trace. */
import assert from "node:assert/strict";
import { readFile, writeFile } from "node:fs/promises";
import path from "node:path";
import { ROOT, type Installation } from "./npm-install.ts";

/** Breaks two functions of Node.js that the processes call while they start, and one process's arguments. */
const FAULTS = `
const fail = () => { throw new Error("injected fault"); };
if (process.argv[1].endsWith("cli/main.js")) require("node:os").hostname = fail;
if (process.argv[1].endsWith("fabric-entry.js")) process.argv.push("--unknown");
const on = process.on;
process.on = (event, listener) =>
  ["disconnect", "uncaughtException"].includes(event) ? fail() : on.call(process, event, listener);
process.send = () => {};`;

/** Starts a thread without the data that it needs, and prints the stack of the error that it reports or throws. */
const START_THREAD = `
new (require("node:worker_threads").Worker)(process.argv[1], { workerData: null, execArgv: [] })
  .on("message", ({ error }) => console.error(error.stack))
  .on("error", (error) => console.error(error.stack))
  .postMessage(null);`;

/** The built file, its source, and a part of the line that fails. */
const PROCESSES = [
  ["cli/main.js", "cli/main.ts", "hostname()"],
  ["node/main.js", "node/main.ts", '"uncaughtException"'],
  ["node/launch-entry.js", "worker/runtime/process/launch-entry.ts", '"disconnect"'],
  ["node/data-entry.js", "worker/data/process/data-entry.ts", '"disconnect"'],
  ["node/fabric-entry.js", "worker/network/fabric/fabric-entry.ts", "parseArgs({"],
] as const;
const THREADS = [
  ["node/worker.js", "raft/shell/thread/worker.ts", "function main("],
  ["node/planner-entry.js", "api/stacks/planner-entry.ts", "{ name, args } = call"],
] as const;

/** Checks that every stack trace names the source file and the line that failed. */
export async function checkStackTraces(installed: Installation): Promise<void> {
  const faults = path.join(installed.root, "..", "faults.cjs");
  await writeFile(faults, FAULTS);
  const cases = [
    ...PROCESSES.map((one) => [["--require", faults], ...one] as const),
    ...THREADS.map((one) => [["--eval", START_THREAD], ...one] as const),
  ];
  for (const [flags, built, source, failing] of cases) {
    const { err } = await installed.run("node", ...flags, path.join(installed.root, "dist", built));
    const lines = (await readFile(path.join(ROOT, source), "utf8")).split("\n");
    const place = `${source}:${lines.findIndex((line) => line.includes(failing)) + 1}:`;
    const frames = err.split("\n").filter((line) => line.startsWith("    at "));
    assert.ok(
      frames.some((frame) => frame.includes(path.join(installed.root, place))),
      `no ${place} in\n${err}`,
    );
  }
}
