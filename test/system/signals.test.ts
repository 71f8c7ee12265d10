import assert from "node:assert/strict";
import { execFileSync, spawn } from "node:child_process";
import { once } from "node:events";
import fs from "node:fs";
import os from "node:os";
import path from "node:path";
import { NO_DEBUGGER_FLAG, nodeCommand } from "../../lib/node-command.ts";
import { run, SWARM, SWARMD } from "./swarm-process.ts";

const ROOT = path.join(import.meta.dirname, "..", "..");

/** Signals its process before any of Skep's code runs, and waits until Node.js has acted on the signal. */
const EARLY_SIGNAL = `
process.kill(process.pid, "SIGUSR1");
for (const end = Date.now() + 500; Date.now() < end && !require("node:inspector").url(); );
`;

/**
 * Runs a built file up to the line that mentions the signal, signals the process, and prints whether the debugger is
 * open. The rest of the file does not run, so no program touches this machine.
 */
const probeOf = (file: string): string => `
const text = require("node:fs").readFileSync(${JSON.stringify(file)}, "utf8");
const end = text.indexOf("\\n", text.indexOf('"SIGUSR1"'));
const start = text.slice(0, end).replace(/^#!.*/, "").replace(/^import .*/gm, "");
const createRequire = () => require;
eval(start.replaceAll("import.meta.url", '""'));
process.kill(process.pid, "SIGUSR1");
setTimeout(() => console.log(require("node:inspector").url() ?? "closed"), 200);
`;

describe("SIGUSR1", () => {
  let directory: string;
  beforeEach(() => void (directory = fs.mkdtempSync(path.join(os.tmpdir(), "skep-signal-"))));
  afterEach(() => fs.rmSync(directory, { recursive: true }));

  it("opens no debugger in any built entry point, however it is started", async () => {
    const files = ["node", "cli", "demo"].flatMap((folder) =>
      fs
        .readdirSync(path.join(ROOT, "dist", folder))
        .filter((name) => name.endsWith(".js"))
        .map((name) => path.join(ROOT, "dist", folder, name)),
    );
    assert.ok(files.length >= 12, files.join());
    const probe = path.join(directory, "probe.cjs");
    for (const file of files) {
      fs.writeFileSync(probe, `process.debugPort = 0;${probeOf(file)}`);
      const { out, err } = await run(process.execPath, [probe]);
      assert.deepEqual({ file, out, err }, { file, out: "closed\n", err: "" });
    }
  });

  it("opens no debugger before the first line of a process that Skep starts", async () => {
    const [node, ...args] = nodeCommand("-p", `${EARLY_SIGNAL}require("node:inspector").url()`);
    assert.equal((await run(node, args)).out, "undefined\n");
  });

  it("reaches no listener with --disable-sigusr1, which is why Skep does not use that flag", async () => {
    const listen = 'process.on("SIGUSR1", () => console.log("heard"));';
    const program = `${listen}process.kill(process.pid, "SIGUSR1"); setTimeout(() => {}, 200);`;
    const heard = async (flag: string): Promise<string> =>
      (await run(process.execPath, [flag, "-e", program])).out;
    assert.equal(await heard(NO_DEBUGGER_FLAG), "heard\n");
    assert.equal(await heard("--disable-sigusr1"), "");
  });

  it("has its debugger closed at the first line of a program that was started without the flag", async () => {
    const early = path.join(directory, "early.cjs");
    const report = 'process.on("exit", () => console.log(require("node:inspector").url()));';
    fs.writeFileSync(early, `process.debugPort = 0;${EARLY_SIGNAL}${report}`);
    for (const program of [SWARM, SWARMD]) {
      const { out, err } = await run(process.execPath, ["-r", early, program, "--version"]);
      assert.match(err, /Debugger listening/);
      assert.match(out, /\nundefined\n$/);
    }
  });

  it("is guarded against wherever the sources or the units start Node.js", () => {
    const grep = (...args: readonly string[]): string[] =>
      execFileSync("git", ["grep", ...args], { cwd: ROOT, encoding: "utf8" })
        .trim()
        .split("\n");
    assert.deepEqual(grep("-l", "process.execPath", "--", "*.ts", ":!test", ":!bench"), [
      // Writes the path into units.
      "cli/commands/install.ts",
      "lib/node-command.ts",
      // These build and pack.
      "tools/build.ts",
      "tools/demo/image.ts",
      "tools/package/main.ts",
      "tools/starter.ts",
      // Names its log after the program.
      "worker/network/fabric/fabric-entry.ts",
    ]);
    for (const line of grep("-h", "^Exec.*/node ", "--", "contrib"))
      assert.ok(line.includes(` ${NO_DEBUGGER_FLAG} `), line);
  });

  it("makes swarmd write a private report without its environment and arguments", async () => {
    const flags = ["--state-dir", directory, "-H", `unix://${directory}/swarm.sock`];
    const more = ["--runtime", "process", "--log-format", "json", "--hostname", "hunter2"];
    const env = { ...process.env, TOKEN: "hunter2" };
    const swarmd = spawn(SWARMD, [...flags, ...more], { env });
    const exited = once(swarmd, "exit");
    let log = "";
    swarmd.stderr.on("data", (chunk: Buffer) => (log += chunk.toString()));
    const logged = async (text: string): Promise<void> => {
      while (!log.includes(text)) await once(swarmd.stderr, "data");
    };
    try {
      await logged("swarmd answers");
      swarmd.kill("SIGUSR1");
      await logged("wrote a diagnostic report");
      const file = /"file":"([^"]+diagnostics-[^"]+)"/.exec(log)![1]!;
      assert.equal(path.dirname(file), directory);
      assert.equal(fs.statSync(file).mode & 0o777, 0o600);
      const text = fs.readFileSync(file, "utf8");
      assert.equal((JSON.parse(text) as { pid: number }).pid, swarmd.pid);
      assert.doesNotMatch(text, /hunter2/);
      assert.doesNotMatch(log, /Debugger|inspector/);
    } finally {
      swarmd.kill("SIGTERM");
    }
    assert.deepEqual(await exited, [0, null]);
  });
});
