import assert from "node:assert/strict";
import path from "node:path";
import { PassThrough, Readable, type Writable } from "node:stream";
import type { Clock } from "../../lib/clock.ts";
import { systemClock } from "../../lib/clock.ts";
import { SwarmError } from "../../lib/errors.ts";
import { SeededRandom } from "../../lib/random.ts";
import { openApi } from "../../client/transport/open-api.ts";
import type { Context } from "../../cli/context.ts";
import type { DaemonStarter } from "../../cli/daemon/start.ts";
import type { Terminal } from "../../cli/context.ts";
import { runProgram, type Outcome } from "../../cli/program.ts";
import type { FakeDockerApi } from "../fakes/docker-api.ts";
import { assertError, type ExpectedError } from "../assert-error.ts";

/** The parts of a command's environment that a test can replace. */
export interface World {
  readonly env?: Readonly<Record<string, string>>;
  readonly files?: Readonly<Record<string, string | Uint8Array>>;
  readonly clock?: Clock;
  readonly isTTY?: boolean;
  readonly signal?: AbortSignal;
  readonly answer?: string;
  readonly connect?: Context["connect"];
  readonly daemon?: DaemonStarter;
  readonly proveBackup?: Context["proveBackup"];
  readonly socket?: string;
  readonly configDir?: string;
  readonly systemSocket?: string;
  readonly terminal?: Partial<Terminal>;
}

/** The result of a command. */
export interface Run extends Outcome {
  readonly out: string;
  readonly err: string;
}

/** Not even root can create a directory below a file, so commands cannot write outside the test's files. */
const NO_PLACE = path.join(import.meta.filename, "none");

/** A terminal without a user: no input, and output to `write`. */
function terminalOf(write: (stream: "out" | "err", text: string) => void): Terminal {
  const sink = (stream: "out" | "err"): Writable =>
    new PassThrough().on("data", (chunk: Buffer) => write(stream, chunk.toString()));
  return {
    input: Readable.from([]),
    isInputTTY: false,
    output: sink("out"),
    errors: sink("err"),
    setRaw: () => {},
    size: () => ({ rows: 24, columns: 80 }),
    onResize: () => () => {},
    suspend: () => {},
    onContinue: () => () => {},
    onInterrupt: () => () => {},
  };
}

/** The environment of a command whose output goes to `write`. */
export function contextOf(
  api: FakeDockerApi | undefined,
  world: World = {},
  write: (stream: "out" | "err", text: string) => void = () => {},
): Context {
  const readFile: Context["readFile"] = async (path) => {
    const content = world.files?.[path];
    if (content === undefined)
      throw new SwarmError("not-found", `cannot read ${path}: no such file`);
    return Buffer.from(content);
  };
  return {
    out: {
      write: (text) => write("out", text),
      drained: () => Promise.resolve(),
      isTTY: world.isTTY ?? false,
      columns: 80,
    },
    err: {
      write: (text) => write("err", text),
      drained: () => Promise.resolve(),
      isTTY: false,
      columns: 80,
    },
    env: { ...(api ? { SWARM_HOST: api.host } : {}), ...world.env },
    clock: world.clock ?? systemClock,
    systemSocket: async () => world.systemSocket,
    random: async () => new SeededRandom("cli"),
    paths: { stateDir: "/nowhere/state", socket: world.socket ?? "/nowhere/swarm.sock" },
    configDir: world.configDir ?? NO_PLACE,
    signal: world.signal ?? new AbortController().signal,
    readFile,
    openFile: async (path) => Readable.from([await readFile(path)]),
    ask: async () => world.answer ?? "",
    connect: world.connect ?? openApi,
    client: "tester@here",
    proveBackup: world.proveBackup ?? (() => Promise.reject(new SwarmError("internal", "unasked"))),
    machineRoot: NO_PLACE,
    runTool: () => Promise.reject(new SwarmError("internal", "not in this test")),
    terminal: {
      ...terminalOf(write),
      ...world.terminal,
    },
    daemon: world.daemon ?? (() => Promise.reject(new SwarmError("internal", "not in this test"))),
  };
}

/** Runs `swarm ARGS` in this process against `api`, and collects its output. */
export async function runSwarm(
  args: readonly string[],
  api: FakeDockerApi | undefined,
  world: World = {},
): Promise<Run> {
  let out = "";
  let err = "";
  const context = contextOf(api, world, (stream, text) => {
    if (stream === "out") out += text;
    else err += text;
  });
  const outcome = await runProgram(args, context);
  return { ...outcome, out, err };
}

/** An exit status, or the error with which a command exits with status 1, or an assertion on that error. */
export type Ending = number | ExpectedError | ((error: unknown) => true);

/** Asserts how the command `line` has ended, and returns all that it printed. */
export function assertEnding(run: Run, expected: Ending, line = ""): string {
  const printed = run.out + run.err;
  assert.equal(run.status, typeof expected === "number" ? expected : 1, `${line}\n${printed}`);
  if (typeof expected === "function") expected(run.error);
  else if (typeof expected === "object") assertError(run.error, expected);
  return printed;
}

/** Splits a command line at spaces. `"…"` and `'…'` keep words together. */
export function words(line: string): string[] {
  return [...line.matchAll(/"([^"]*)"|'([^']*)'|(\S+)/g)].map(
    (match) => match[1] ?? match[2] ?? match[3] ?? "",
  );
}
