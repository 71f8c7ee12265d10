import type { Duplex } from "node:stream";
import type Docker from "dockerode";
import { sleep, type Clock } from "../../../lib/clock.ts";
import { isSwarmError, SwarmError } from "../../../lib/errors.ts";
import { FrameSplitter, LOG_FRAMES } from "../../../lib/frames.ts";
import { processTree, signalProcess, textOf } from "../proc.ts";
import type { ExecSession, OutputChunk, TerminalSize } from "../task-access.ts";
import { engineCall } from "./engine-client.ts";

/** Far more than the engine sends in one frame. */
const FRAME_BYTES_MAX = 16 << 20;
const POLL_MS = 20;
const POLLS_MAX = 500;
/** Older engines return 126 for a command that does not exist, and write the reason to its output. */
const CANNOT_EXECUTE = 126;
const COMMAND_NOT_FOUND = 127;
/** Exit status after SIGKILL, as in a shell. */
const KILLED = 137;
const NOT_FOUND = /^OCI runtime exec failed: .*(?:executable file not found|no such file)/;
const FIRST_OUTPUT_BYTES = 1024;

export interface DockerExecParts {
  readonly exec: Docker.Exec;
  readonly stream: Duplex;
  readonly containerId: string;
  readonly hasTerminal: boolean;
  readonly clock: Clock;
}

export class DockerExec implements ExecSession {
  readonly input: Duplex;
  readonly output: AsyncIterable<OutputChunk>;
  readonly #parts: DockerExecParts;
  /** The beginning of the output, where the engine reports why a command cannot be run. */
  #firstOutput = "";
  #killed = false;

  constructor(parts: DockerExecParts) {
    this.#parts = parts;
    this.input = parts.stream;
    parts.stream.on("error", () => {});
    this.output = this.#observed(outputOf(parts.stream, parts.hasTerminal));
  }

  async wait(signal: AbortSignal): Promise<number> {
    const { ExitCode } = await this.#until(hasEnded, signal);
    const code = ExitCode ?? 0;
    // The engine also returns this code if it lost the connection to the command before its end.
    if (code === CANNOT_EXECUTE && this.#killed) return KILLED;
    return code === CANNOT_EXECUTE && NOT_FOUND.test(this.#firstOutput) ? COMMAND_NOT_FOUND : code;
  }

  async resize({ rows, columns }: TerminalSize): Promise<void> {
    const { exec, hasTerminal } = this.#parts;
    if (!hasTerminal) return;
    try {
      await exec.resize({ h: rows, w: columns });
    } catch {
      // The command has ended by now. A wrong window size does not justify ending the session.
    }
  }

  async signal(name: NodeJS.Signals): Promise<void> {
    const { pid, running } = await this.#process();
    if (!running) return;
    if (pid === null)
      throw new SwarmError("unimplemented", "signals to a command need a local engine");
    for (const found of processTree(pid)) signalProcess(found.pid, name);
  }

  async close(): Promise<void> {
    const { stream } = this.#parts;
    const { pid } = await this.#process();
    this.#killed = pid !== null;
    if (pid !== null) for (const found of processTree(pid)) signalProcess(found.pid, "SIGKILL");
    stream.destroy();
  }

  async *#observed(output: AsyncIterable<OutputChunk>): AsyncIterable<OutputChunk> {
    for await (const chunk of output) {
      if (this.#firstOutput === "")
        this.#firstOutput = Buffer.from(chunk.data).toString("latin1", 0, FIRST_OUTPUT_BYTES);
      yield chunk;
    }
  }

  /** Polls the engine about the command until `isGood` accepts the response. */
  async #until(isGood: (found: ExecState) => boolean, signal: AbortSignal): Promise<ExecState> {
    const { exec, clock } = this.#parts;
    for (let polls = 0; polls < POLLS_MAX; polls++) {
      const found: ExecState = await engineCall(() => exec.inspect(), signal);
      if (isGood(found)) return found;
      await sleep(clock, POLL_MS, signal);
    }
    throw new SwarmError("deadline", "the engine did not report the state of the command");
  }

  /** The command's pid on this machine; null if it has none here. */
  async #process(): Promise<{ readonly pid: number | null; readonly running: boolean }> {
    const isKnown = (found: ExecState): boolean => found.Pid > 0 || hasEnded(found);
    try {
      const found = await this.#until(isKnown, new AbortController().signal);
      if (hasEnded(found)) return { pid: null, running: false };
      // If the engine is on another machine, this pid belongs to some other process here.
      const isHere = textOf(`/proc/${found.Pid}/cgroup`).includes(this.#parts.containerId);
      return { pid: isHere ? found.Pid : null, running: true };
    } catch (error) {
      if (isSwarmError(error)) return { pid: null, running: false };
      throw error;
    }
  }
}

/** The used fields of the engine's exec inspection. A command has no exit code before it has started. */
interface ExecState {
  readonly Running: boolean;
  readonly ExitCode: number | null;
  readonly Pid: number;
}

function hasEnded({ Running: running, ExitCode: code }: ExecState): boolean {
  return !running && code !== null;
}

/** The output on a connection that the engine has handed over. */
export function outputOf(stream: Duplex, hasTerminal: boolean): AsyncIterable<OutputChunk> {
  return hasTerminal ? raw(stream) : demultiplexed(stream);
}

function chunksOf(stream: Duplex): AsyncIterable<Uint8Array> {
  return stream.iterator({ destroyOnReturn: false }) as AsyncIterable<Uint8Array>;
}

async function* raw(stream: Duplex): AsyncIterable<OutputChunk> {
  for await (const data of chunksOf(stream)) yield { stream: "stdout", data };
}

async function* demultiplexed(stream: Duplex): AsyncIterable<OutputChunk> {
  const splitter = new FrameSplitter(FRAME_BYTES_MAX);
  for await (const chunk of chunksOf(stream))
    for (const { type, payload } of splitter.push(chunk))
      yield { stream: type === LOG_FRAMES.stderr ? "stderr" : "stdout", data: payload };
}
