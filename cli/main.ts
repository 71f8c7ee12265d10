import { once, setMaxListeners } from "node:events";
import { existsSync } from "node:fs";
import { hostname } from "node:os";
import { join } from "node:path";
import type { Interface } from "node:readline/promises";
import { cancelled } from "../lib/abort.ts";
import { systemClock } from "../lib/clock.ts";
import { defaultPaths, SYSTEM_SOCKET } from "../contract/default-paths.ts";
import { invalid, SwarmError } from "../lib/errors.ts";
import { currentUser } from "../lib/current-user.ts";
import { programArguments } from "./arguments.ts";
import type { Context, Output } from "./context.ts";
import { isScreen, processTerminal, COLUMNS_UNKNOWN } from "./process-terminal.ts";
import { runProgram } from "./program.ts";

const EXIT_BROKEN_PIPE = 141;

/** Standard output or error, opened on first use. When the reader goes away (`| head`), most commands end quietly. */
function output(name: "stdout" | "stderr"): Output {
  let opened: NodeJS.WriteStream | undefined;
  /** The status if the reader goes away; undefined if that is an error. */
  let quietStatus: number | undefined = 0;
  const open = (): NodeJS.WriteStream => {
    if (opened) return opened;
    opened = process[name];
    opened.on("error", (error: NodeJS.ErrnoException) => {
      if (error.code === "EPIPE" && quietStatus !== undefined) process.exit(quietStatus);
      if (name === "stdout") process.stderr.write(`swarm: cannot write output: ${error.message}\n`);
      process.exit(1);
    });
    return opened;
  };
  return {
    write: (text) => void open().write(text),
    drained: async () => {
      if (open().writableNeedDrain) await once(open(), "drain");
    },
    requireReader: () => {
      quietStatus = undefined;
      open();
    },
    relay: () => {
      quietStatus = EXIT_BROKEN_PIPE;
      open();
    },
    get isTTY() {
      return isScreen(open(), process.env);
    },
    get columns() {
      return open().columns || COLUMNS_UNKNOWN;
    },
    get rows() {
      return open().rows || undefined;
    },
  };
}

function unreadable(path: string): (cause: NodeJS.ErrnoException) => never {
  return (cause) => {
    if (cause instanceof SwarmError) throw cause;
    const isMissing = cause.code === "ENOENT";
    const reason = isMissing ? "no such file" : cause.message;
    const code = isMissing ? "not-found" : "invalid";
    throw new SwarmError(code, `cannot read ${path}: ${reason}`, { cause });
  };
}

async function openInput(path: string): Promise<AsyncIterable<Uint8Array>> {
  if (path === "-") return process.stdin;
  const { open } = await import("node:fs/promises");
  const file = await open(path).catch(unreadable(path));
  if (!(await file.stat()).isDirectory()) return file.createReadStream();
  await file.close();
  throw invalid(`cannot read ${path}: it is a directory`);
}

async function readFile(path: string, signal: AbortSignal): Promise<Buffer> {
  const { readInput } = await import("../lib/read-input.ts");
  return readInput(path, signal).catch(unreadable(path));
}

async function ask(question: string, signal: AbortSignal, hidden = false): Promise<string> {
  const { createInterface } = await import("node:readline/promises");
  const input = process.stdin;
  if (!hidden)
    return answerOf(createInterface({ input, output: process.stderr }), question, signal);
  process.stderr.write(question);
  const { Writable } = await import("node:stream");
  const output = new Writable({ write: (_chunk, _encoding, done) => done() });
  const lines = createInterface({ input, output, terminal: input.isTTY });
  // readline reads the keyboard while the input is hidden, so it gets Ctrl-C.
  lines.once("SIGINT", () => process.kill(process.pid, "SIGINT"));
  try {
    return await answerOf(lines, "", signal);
  } finally {
    process.stderr.write("\n");
  }
}

async function answerOf(lines: Interface, question: string, signal: AbortSignal): Promise<string> {
  // A last line without a line break does not answer the question, but is emitted before the end.
  let unfinished = "";
  lines.once("line", (line) => (unfinished = line));
  const ended = once(lines, "close").then(() => unfinished);
  try {
    return await Promise.race([lines.question(question, { signal }), ended]);
  } finally {
    lines.close();
  }
}

const interrupt = new AbortController();
// Every request listens to it.
setMaxListeners(0, interrupt.signal);
const terminal = processTerminal({
  SIGINT: () => interrupt.abort(cancelled("interrupted")),
  SIGTERM: () => interrupt.abort(cancelled("terminated")),
});

const user = currentUser(process.env);
const home = process.env["HOME"] || user.home;

/** Modules are loaded when a command first needs them, because most commands need few. */
const context: Context = {
  out: output("stdout"),
  err: output("stderr"),
  env: process.env,
  clock: systemClock,
  random: async () => (await import("../lib/random.ts")).systemRandom,
  paths: defaultPaths({ ...user, home, env: process.env }),
  configDir: join(process.env["XDG_CONFIG_HOME"] || join(home, ".config"), "skep"),
  systemSocket: async () =>
    user.uid !== 0 && existsSync(SYSTEM_SOCKET) ? SYSTEM_SOCKET : undefined,
  signal: interrupt.signal,
  readFile: (path) => readFile(path, interrupt.signal),
  openFile: openInput,
  ask,
  connect: async (...args) => {
    const { openApi } = await import("../client/transport/open-api.ts");
    const { namedClient } = await import("../client/api.ts");
    return namedClient(await openApi(...args), context.client);
  },
  daemon: async (options, isUp, signal) => {
    const { daemonStarter, SWARMD } = await import("./daemon/start.ts");
    return daemonStarter(SWARMD, systemClock)(options, isUp, signal);
  },
  proveBackup: async (backup, signal) => {
    const { SWARMD } = await import("./daemon/start.ts");
    return (await import("../programs/prove-backup.ts")).proveBackup(SWARMD, backup, signal);
  },
  terminal,
  machineRoot: "/",
  runTool: async ([file = "", ...args]) => {
    const { spawn } = await import("../lib/spawn.ts");
    const child = spawn(file, args, { stdio: "inherit" });
    const status = once(child, "exit").then(([code]) => (code as number | null) ?? 1);
    return status.catch(() => 127);
  },
  client: `${(user.uid === 0 && process.env["SUDO_USER"]) || user.name}@${hostname()}`,
};

// The status if the process ends before the command has.
process.exitCode = 1;
void runProgram(programArguments(), context).then(({ status }) => {
  process.exitCode = status;
  // A response that a failed command has left unread would keep the process alive.
  interrupt.abort(cancelled("the command has ended"));
});
