import { execFile } from "node:child_process";
import { mkdirSync, writeFileSync } from "node:fs";
import { mkdtemp, rm } from "node:fs/promises";
import { tmpdir } from "node:os";
import { join } from "node:path";
import { promisify } from "node:util";
import { systemClock } from "../../lib/clock.ts";
import { silentLog } from "../../lib/log.ts";
import type { Fields } from "../../proto/codec.ts";
import type { ProcessSpec } from "../../proto/generated.ts";
import { openProcessRuntime } from "../../worker/runtime/process/process-runtime.ts";
import { sandboxRefusal } from "../../worker/runtime/process/sandbox.ts";
import { describeInOwnNetwork } from "../own-network.ts";
import { skipWhere } from "../skip-where.ts";
import { processTask } from "../worker/runtime/tasks.ts";
import { shellProgram } from "./programs.ts";
import { ASK, networkCompliance, type NetworkedMachine } from "./network.ts";
import { runtimeCompliance, type Machine, type Program } from "./runtime.ts";

const run = promisify(execFile);
const NODE = { nodeId: "node1", hostname: "host-a", architecture: "x86_64", os: "linux" };

/** If the machine has no shell that can listen, Node is used. */
const SERVE = `
  const [line, port] = process.argv.slice(1);
  require("node:net").createServer((socket) => socket.end(line + "\\n")).listen(process.env.PORT ?? port);`;

function specOf(program: Program, flag: string): Fields<ProcessSpec> {
  const shell = shellProgram(program, flag);
  if (program.does !== "serve") return shell;
  const { line, port } = program;
  return { ...shell, command: [process.execPath, "-e", SERVE, line, String(port)] };
}

async function processMachine(sandbox: boolean): Promise<Machine> {
  const dir = await mkdtemp(join(tmpdir(), "skep-compliance-"));
  mkdirSync(join(dir, "flags"));
  const flag = (id: string): string => join(dir, "flags", id);
  const options = { dir: join(dir, "state"), node: NODE, sandbox };
  return {
    open: () => openProcessRuntime(options, { clock: systemClock, log: silentLog }),
    task: (id, program, secrets) => processTask(id, { ...specOf(program, flag(id)), secrets }),
    release: async (id) => writeFileSync(flag(id), ""),
    close: () => rm(dir, { recursive: true }),
  };
}

runtimeCompliance("process runtime without namespaces", () => processMachine(false));
describe("as root", () => {
  before(function () {
    skipWhere(this, sandboxRefusal());
  });
  runtimeCompliance("process runtime with namespaces", () => processMachine(true));
});

describeInOwnNetwork("networks of processes", import.meta.url, sandboxRefusal, () => {
  networkCompliance("process runtime", async (): Promise<NetworkedMachine> => ({
    ...(await processMachine(true)),
    onNode: async (file, ...args) => (await run(file, args)).stdout,
    ask: (host, port) => [process.execPath, "-e", ASK, host, String(port)],
  }));
});
