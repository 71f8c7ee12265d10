import { spawn, type ChildProcess } from "node:child_process";
import { once } from "node:events";
import fs from "node:fs";
import path from "node:path";
import { systemClock } from "../../lib/clock.ts";
import { SWARMD_NODE_FLAGS } from "../../contract/node-flags.ts";
import { taskFileDirOf } from "../../worker/runtime/task-files.ts";
import { OWN_ADDRESS } from "../fakes/loopback.ts";
import { TIMEOUT_FACTOR } from "../fakes/timeouts.ts";
import { TestNode } from "./test-node.ts";

const ROOT = path.join(import.meta.dirname, "..", "..");
export const SWARMD = path.join(ROOT, "dist", "node", "main.js");
export const SWARM = path.join(ROOT, "dist", "cli", "main.js");

/** Without extra CAs, which these programs do not need and which slow down their start. */
function programEnv(): NodeJS.ProcessEnv {
  return { ...process.env, NODE_EXTRA_CA_CERTS: undefined };
}

/** Exit status and output of a command. */
export interface Run {
  readonly code: number | null;
  readonly out: string;
  readonly err: string;
}

/** How a process ended after a signal. */
export interface Stop {
  /** Exit status; null if the signal itself ended it. */
  readonly code: number | null;
  readonly tookMs: number;
}

/** Runs a program until it exits. */
export async function run(file: string, args: readonly string[], env = process.env): Promise<Run> {
  const child = spawn(file, args, { env, stdio: ["ignore", "pipe", "pipe"] });
  const out: Buffer[] = [];
  const err: Buffer[] = [];
  child.stdout.on("data", (chunk: Buffer) => out.push(chunk));
  child.stderr.on("data", (chunk: Buffer) => err.push(chunk));
  const [code] = (await once(child, "close")) as [number | null];
  return { code, out: Buffer.concat(out).toString(), err: Buffer.concat(err).toString() };
}

/** A running command, with its output so far. */
export class RunningCommand {
  readonly #process: ChildProcess;
  readonly #chunks: Buffer[] = [];

  constructor(args: readonly string[]) {
    this.#process = spawn(process.execPath, args, { stdio: ["ignore", "pipe", "pipe"] });
    for (const stream of [this.#process.stdout, this.#process.stderr])
      stream?.on("data", (chunk: Buffer) => this.#chunks.push(chunk));
  }

  text(): string {
    return Buffer.concat(this.#chunks).toString();
  }

  async stop(): Promise<void> {
    const exit = once(this.#process, "exit");
    this.#process.kill("SIGINT");
    await exit;
  }
}

/** Where a swarmd runs. */
export interface Place {
  /** Address at which other nodes reach it. */
  readonly address: string;
  /** Command that executes the rest of its line in the right place. */
  readonly prefix: readonly string[];
  /** Directory of its files. @default the process's own directory */
  readonly stateDir?: string;
}

/** This machine, without a command prefix. */
export const HERE: Place = { address: OWN_ADDRESS, prefix: [] };

/** A build of swarmd, and the flags that all tests use. */
export interface Build {
  /** @default the one that runs the tests */
  readonly node?: string;
  readonly swarmd: string;
  readonly flags: readonly string[];
}

/** Nodes on one machine share its network namespace, which tests must not change. */
export const THIS_BUILD: Build = { swarmd: SWARMD, flags: ["--data-plane", "proxy"] };

/** One swarmd process with its own state directory and socket. */
export class SwarmProcess extends TestNode {
  readonly name: string;
  readonly dir: string;
  readonly socket: string;
  readonly address: string;
  readonly port = 0;
  /** The build that the next {@link start} uses. */
  build: Build = THIS_BUILD;
  /** The `--timeout-factor` of the next {@link start}; 1 gives the product's own timeouts. */
  timeoutFactor = TIMEOUT_FACTOR;
  readonly #flags: readonly string[];
  readonly #prefix: readonly string[];
  readonly #stateDir: string;
  #process: ChildProcess | undefined;
  #frozen = false;
  #stopped: Stop | undefined;

  constructor(
    root: string,
    name: string,
    flags: readonly string[] = ["--runtime", "process"],
    place: Place = HERE,
  ) {
    super();
    this.name = name;
    this.address = place.address;
    this.#prefix = place.prefix;
    this.dir = path.join(root, name);
    this.socket = path.join(this.dir, "swarm.sock");
    this.#flags = flags;
    this.#stateDir = place.stateDir ?? this.dir;
    fs.mkdirSync(this.dir, { recursive: true, mode: 0o700 });
  }

  get pid(): number | undefined {
    return this.#alive ? this.#process?.pid : undefined;
  }

  /** Whether the process exists and is not frozen. */
  get running(): boolean {
    return this.#alive && !this.#frozen;
  }

  get #alive(): boolean {
    const child = this.#process;
    return child !== undefined && child.exitCode === null && child.signalCode === null;
  }

  /** Deletes the secrets and configs of tasks that a killed process has left in memory. */
  removeTaskFiles(): void {
    for (const runtime of ["containers", "processes"]) {
      const dir = taskFileDirOf(path.join(this.#stateDir, "runtime", runtime));
      fs.rmSync(dir, { recursive: true, force: true });
    }
  }

  /** Freezes the process. */
  freeze(): void {
    this.#frozen = this.#process?.kill("SIGSTOP") ?? false;
  }

  /** Resumes the process. */
  thaw(): void {
    this.#process?.kill("SIGCONT");
    this.#frozen = false;
  }

  /** Result of the last {@link stop}. */
  get stopped(): Stop | undefined {
    return this.#stopped;
  }

  start(): void {
    this.#frozen = false;
    this.forgetRegistrations();
    const log = fs.openSync(path.join(this.dir, "swarmd.log"), "a", 0o600);
    const flags = ["--state-dir", this.#stateDir, "--host", `unix://${this.socket}`];
    flags.push("--hostname", this.name, ...this.build.flags, ...this.#flags);
    const node = [this.build.node ?? process.execPath, ...SWARMD_NODE_FLAGS];
    const command = [...this.#prefix, ...node, this.build.swarmd, ...flags];
    this.#process = spawn(command[0] as string, command.slice(1), {
      stdio: ["ignore", log, log],
      detached: true,
      // Earlier releases would refuse the flag, but ignore the variable.
      env: { ...programEnv(), SKEP_TIMEOUT_FACTOR: String(this.timeoutFactor) },
    });
    fs.closeSync(log);
  }

  /** Sends `signal`; resolves when the process has ended. */
  async stop(signal: NodeJS.Signals): Promise<void> {
    const child = this.#process;
    if (!child || !this.#alive) return;
    const start = systemClock.monotonic();
    const exit = once(child, "exit");
    child.kill(signal);
    const [code] = (await exit) as [number | null];
    this.#stopped = { code, tookMs: systemClock.monotonic() - start };
  }

  /** Runs the `swarm` command against this node. */
  swarm(...args: readonly string[]): Promise<Run> {
    return run(process.execPath, [SWARM, "--host", `unix://${this.socket}`, ...args], programEnv());
  }

  /** Starts a `swarm` command against this node that runs until it is stopped. */
  follow(...args: readonly string[]): RunningCommand {
    return new RunningCommand([SWARM, "--host", `unix://${this.socket}`, ...args]);
  }

  log(): string {
    const file = path.join(this.dir, "swarmd.log");
    return fs.existsSync(file) ? fs.readFileSync(file, "utf8") : "";
  }
}
