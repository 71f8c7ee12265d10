import type { ChildProcess } from "node:child_process";
import { constants } from "node:os";
import { PassThrough, Readable, type Writable } from "node:stream";
import { abortable } from "../../../lib/abort.ts";
import type { Cancel, Clock } from "../../../lib/clock.ts";
import { BRIEF, runProgram } from "../../../lib/run-program.ts";
import type { Task } from "../../../proto/generated.ts";
import { linkOf, processTree, signalGroup, signalProcess } from "../proc.ts";
import type { ExecRequest, TerminalSize, ExecSession, OutputChunk } from "../task-access.ts";
import { processSpec } from "./process-plan.ts";
import { quoted, type CommandLine } from "./sandbox.ts";

/** Program of util-linux that runs a command in a new terminal and holds the terminal's other end. */
export const SCRIPT = "/usr/bin/script";
/** The shell that `script` starts; the task's own $SHELL may not exist on the node. */
const SHELL = "/bin/sh";
const TERM = "TERM=xterm";

/** The program in front of which {@link withSession} inserts a command, and the inserted command. */
const SETPRIV = "/usr/bin/setpriv";
const SETSID = ["/usr/bin/setsid", "--ctty", "--"];

/**
 * Runs the command in its own session: a shell cannot return the terminal to a process group outside its pid
 * namespace. A task with its own root file system has no such program on its command line; there, a shell complains
 * when it ends.
 */
function withSession(argv: readonly string[]): readonly string[] {
  const at = argv.indexOf(SETPRIV);
  return at < 0 ? argv : [...argv.slice(0, at), ...SETSID, ...argv.slice(at)];
}

export function withTerminal(line: CommandLine, { rows, columns }: TerminalSize): CommandLine {
  const command = withSession(line.argv).map(quoted).join(" ");
  const script = `stty rows ${rows} cols ${columns} 2>/dev/null; exec ${command}`;
  const flags = ["--quiet", "--return", "--echo", "always", "--command", script, "/dev/null"];
  return { argv: [SCRIPT, ...flags], env: { ...line.env, SHELL } };
}

/** The task with the user, directory and variables of the request, as if the command were its own program. */
export function taskFor(request: ExecRequest, task: Task): Task {
  const { user, dir, env, terminal } = request;
  // A command with its own `user` does not inherit the task's confinement (the limits of a process that a non-admin has
  // specified), because only admins may name a user.
  const confinement = request.confinement ?? (user === "" ? task.confinement : null);
  const spec = processSpec(task);
  const process = {
    ...spec,
    user: user || spec.user,
    dir: dir || spec.dir,
    env: [...(terminal ? [TERM] : []), ...spec.env, ...env],
  };
  return task.spec?.runtime === "process"
    ? { ...task, confinement, spec: { ...task.spec, process } }
    : task;
}

/**
 * How long the output of an ended command may pause before it is closed; a process that the command left behind may
 * keep it open.
 */
const LINGER_MS = 300;

/** The processes between the one that was started and its command. */
export interface ExecShape {
  readonly hasTerminal: boolean;
  /** Number of processes that only wait for the command. */
  readonly wrappers: number;
}

/** A command inside a task, as a child process of swarmd. */
export class ProcessExec implements ExecSession {
  readonly input: Writable;
  readonly output: AsyncIterable<OutputChunk>;
  readonly #child: ChildProcess;
  readonly #hasTerminal: boolean;
  readonly #wrappers: number;
  readonly #ended: Promise<number>;

  constructor(child: ChildProcess, { hasTerminal, wrappers }: ExecShape, clock: Clock) {
    this.#child = child;
    this.#hasTerminal = hasTerminal;
    this.#wrappers = wrappers;
    this.input = child.stdin ?? new PassThrough().end();
    // A command may end without reading its input: that is not an error of the session.
    this.input.on("error", () => {});
    this.#ended = new Promise((resolve) => {
      child.once("exit", (code, signal) =>
        resolve(signal ? 128 + constants.signals[signal] : (code ?? 0)),
      );
    });
    const sources = [
      { stream: "stdout" as const, readable: child.stdout },
      { stream: "stderr" as const, readable: child.stderr },
    ].flatMap(({ stream, readable }) => (readable ? [{ stream, readable }] : []));
    this.output = mergeOutput(sources);
    child.once("exit", () => {
      for (const { readable } of sources) endWhenQuiet(readable, clock);
    });
  }

  wait(signal: AbortSignal): Promise<number> {
    return abortable(this.#ended, signal);
  }

  async resize({ rows, columns }: TerminalSize): Promise<void> {
    if (!this.#hasTerminal) return;
    const terminal = this.#terminal();
    if (terminal === null) return;
    const args = ["-F", terminal, "rows", String(rows), "cols", String(columns)];
    // The terminal may be gone by now. A wrong window size does not justify ending the session.
    await runProgram(["stty", ...args], BRIEF).catch(() => {});
  }

  async signal(name: NodeJS.Signals): Promise<void> {
    if (!this.#isRunning) return;
    const tree = processTree(this.#child.pid ?? 0).slice(this.#wrappers);
    for (const { pid } of tree) signalProcess(pid, name);
  }

  async close(): Promise<void> {
    const { pid = 0 } = this.#child;
    if (this.#isRunning) {
      for (const found of processTree(pid)) signalProcess(found.pid, "SIGKILL");
      signalGroup(pid, "SIGKILL");
    }
    this.input.destroy();
    this.#child.stdout?.destroy();
    this.#child.stderr?.destroy();
  }

  get #isRunning(): boolean {
    return this.#child.exitCode === null && this.#child.signalCode === null;
  }

  /** The terminal's name on this host, found as the command's standard input. */
  #terminal(): string | null {
    for (const { pid } of processTree(this.#child.pid ?? 0).slice(1)) {
      const name = linkOf(`/proc/${pid}/fd/0`);
      if (name.startsWith("/dev/pts/")) return name;
    }
    return null;
  }
}

/** Closes a stream once no more data arrives, even if a process still holds its other end. */
function endWhenQuiet(readable: Readable, clock: Clock): void {
  let cancel: Cancel = () => {};
  const arm = (): void => {
    cancel();
    cancel = clock.after(LINGER_MS, () => {
      if (readable.isPaused()) arm();
      else readable.destroy();
    });
  };
  readable.on("data", arm);
  readable.once("close", () => cancel());
  if (!readable.destroyed) arm();
}

/** Chunks buffered for the reader; those of pipes have up to 64 KiB. */
const CHUNKS_WAITING_MAX = 2;

/**
 * Merges the chunks of several streams, each with its stream's name, in the order of their arrival. The sources are
 * read only as fast as the result. It ends when all of them have closed, whether they ended or were destroyed.
 */
function mergeOutput(
  sources: readonly { readonly stream: OutputChunk["stream"]; readonly readable: Readable }[],
): AsyncIterable<OutputChunk> {
  let open = sources.length;
  const merged = new Readable({
    objectMode: true,
    highWaterMark: CHUNKS_WAITING_MAX,
    read() {
      for (const { readable } of sources) readable.resume();
    },
    destroy(error, done) {
      for (const { readable } of sources) readable.destroy();
      done(error);
    },
  });
  for (const { stream, readable } of sources) {
    readable.on("data", (data: Uint8Array) => {
      const chunk: OutputChunk = { stream, data };
      if (!merged.push(chunk)) for (const source of sources) source.readable.pause();
    });
    readable.once("error", (error) => merged.destroy(error));
    readable.once("close", () => {
      if (--open === 0) merged.push(null);
    });
    readable.pause();
  }
  return merged;
}
