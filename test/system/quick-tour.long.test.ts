import assert from "node:assert/strict";
import { spawn } from "node:child_process";
import { once } from "node:events";
import fs from "node:fs";
import os from "node:os";
import path from "node:path";
import { reservePort } from "../fakes/reserve-port.ts";

const ROOT = path.join(import.meta.dirname, "..", "..");
const SWARM = path.join(ROOT, "dist", "cli", "main.js");

/** The port that the tour uses; the test replaces it by a reserved one. */
const PORT = 8080;

/** The README's tour, line by line, with its own directory and port, and the built command. */
function tour(dir: string, port: number): readonly string[] {
  const readme = fs.readFileSync(path.join(ROOT, "README.md"), "utf8");
  const block = /<!-- tour:[^\n]*-->\n```sh\n([\s\S]*?)```/.exec(readme)?.[1] ?? "";
  return block
    .replaceAll("/tmp/skep-tour", dir)
    .replaceAll(String(PORT), String(port))
    .replaceAll("npx swarm ", `"${process.execPath}" "${SWARM}" `)
    .trim()
    .split("\n");
}

async function bash(
  script: string,
  env: NodeJS.ProcessEnv,
): Promise<{ readonly code: number | null; readonly text: string }> {
  const child = spawn("bash", ["-c", script], {
    cwd: ROOT,
    env: { ...process.env, ...env },
    stdio: ["ignore", "pipe", "pipe"],
  });
  const chunks: Buffer[] = [];
  for (const stream of [child.stdout, child.stderr])
    stream.on("data", (chunk: Buffer) => chunks.push(chunk));
  const [code] = (await once(child, "exit")) as [number | null];
  return { code, text: Buffer.concat(chunks).toString() };
}

/** Stops the daemon that `swarm init` left in the background, if any. */
function endDaemon(dir: string): void {
  const file = path.join(dir, "swarmd.pid");
  if (!fs.existsSync(file)) return;
  const pid = Number(fs.readFileSync(file, "utf8").split(" ")[0]);
  if (pid > 1) process.kill(pid, "SIGTERM");
}

describe("the README's quick tour", () => {
  const dir = fs.mkdtempSync(path.join(os.tmpdir(), "skep-tour-"));
  after(() => {
    endDaemon(dir);
    fs.rmSync(dir, { recursive: true, force: true, maxRetries: 20, retryDelay: 100 });
  });

  it("works line by line", async function () {
    this.timeout(120_000);
    assert.ok(fs.existsSync(SWARM), "build first: npm run build");
    const port = await reservePort();
    const counterPort = await reservePort();
    const lines = tour(dir, port);
    assert.ok(lines.length >= 8, "the tour is found in the README");
    const script = lines.map((line) => `echo '$ ${line.replaceAll("'", "")}'; ${line}`).join("\n");
    const ports = { WEB_PORT: String(port), COUNTER_PORT: String(counterPort) };
    const { code, text } = await bash(`set -e\n${script}`, ports);
    assert.equal(code, 0, text);
    for (const words of [
      "Swarm initialized",
      "Leader",
      "All 3 services run.",
      "visit 1: hello from tour_web",
      "tour_web.1",
      "3/3",
      "RELEASE",
      "release 2",
      "5/5",
      "Removing service tour_counter",
    ])
      assert.ok(text.includes(words), `the tour's output has no "${words}":\n${text}`);
  });
});
