import type { Duplex, Readable, Writable } from "node:stream";
import { linked, onAbort } from "../../lib/abort.ts";
import { SwarmError, unavailable } from "../../lib/errors.ts";
import {
  encodeFrame,
  EXEC_FRAMES,
  EXEC_PAYLOAD_BYTES_MAX,
  FrameSplitter,
  type Frame,
} from "../../lib/frames.ts";
import { write } from "../../lib/stream-write.ts";
import { callTo, type Api } from "../api.ts";
import { CLIENT_HEADER } from "../../contract/api/extensions.ts";
import type { ExecRequest } from "../../contract/api/request-types.ts";
import type { ServiceSpec } from "../../contract/api/service-types.ts";

/** How the user's terminal is connected. */
export interface ExecMode {
  readonly stdin: boolean;
  readonly tty: boolean;
}

export interface SessionMode extends ExecMode {
  /**
   * Whether the command has a task of its own. Such a command is also sent the signals, such as SIGHUP, that would only
   * end the client of an exec.
   * @default false
   */
  readonly isOneOff?: boolean;
}

export interface ExecTerminal {
  readonly input: Readable;
  readonly isInputTTY: boolean;
  readonly output: Writable;
  readonly errors: Writable;
  /** In raw mode, every key is passed on as it is pressed, including Ctrl-C. */
  setRaw(raw: boolean): void;
  size(): { readonly rows: number; readonly columns: number };
  /** Calls `listener` when the window size changes. Returns a function that unsubscribes it. */
  onResize(listener: () => void): () => void;
  /** Replaces the handling of SIGINT and SIGTERM, which is to end the command. Returns a function that restores it. */
  onInterrupt(listener: (signal: NodeJS.Signals) => void): () => void;
  /**
   * Like `onInterrupt`, for the other signals that users send to programs, such as SIGHUP and SIGUSR1.
   * @default none are caught
   */
  onSignal?(listener: (signal: NodeJS.Signals) => void): () => void;
}

export interface Command extends ExecMode {
  readonly words: readonly string[];
  /** `KEY=value`. */
  readonly env: readonly string[];
  /** User, and working directory; empty for the task's own. */
  readonly user: string;
  readonly dir: string;
}

export interface TaskCommand extends Command {
  readonly taskId: string;
  /** A sidecar or init step. @default the main container */
  readonly container?: string | undefined;
}

/** A command for a one-off task based on a service. */
export interface ServiceCommand extends Command {
  readonly service: string;
  /** @default false: the words are appended to the container's entrypoint */
  readonly replacesEntrypoint?: boolean;
  /** The slot whose volumes the task mounts. @default it gets no volumes */
  readonly volumesOfSlot?: number | undefined;
}

type Size = ReturnType<ExecTerminal["size"]>;

function bodyOf(command: Command, { rows: Rows, columns: Columns }: Size): ExecRequest {
  const { words, env, user, dir, stdin, tty } = command;
  return { Command: words, Env: env, User: user, Dir: dir, Stdin: stdin, Tty: tty, Rows, Columns };
}

/** Starts a command in a task; the result is for {@link runExec}. `client` names the caller for the audit log. */
export function startExec(
  api: Pick<Api, "upgrade">,
  command: TaskCommand,
  size: Size,
  client: string,
): Promise<Duplex> {
  const input = { body: bodyOf(command, size), headers: { [CLIENT_HEADER]: client } };
  const query = { container: command.container };
  return api.upgrade(
    callTo("POST /skep/v1/tasks/:id/exec", { id: command.taskId, query, ...input }),
  );
}

/** Like {@link startExec}, in a one-off task based on the service. It is removed with the connection. */
export function startRun(
  api: Pick<Api, "upgrade">,
  command: ServiceCommand,
  size: Size,
  client: string,
): Promise<Duplex> {
  const headers = { [CLIENT_HEADER]: client };
  const body = {
    ...bodyOf(command, size),
    ...(command.replacesEntrypoint && { ReplacesEntrypoint: true }),
    ...(command.volumesOfSlot && { VolumesOfSlot: command.volumesOfSlot }),
  };
  return api.upgrade(
    callTo("POST /skep/v1/services/:id/run", { id: command.service, body, headers }),
  );
}

/** A one-off task from a spec, which has the command. */
export interface SpecCommand extends ExecMode, Pick<Command, "env"> {
  readonly spec: ServiceSpec;
  readonly publishesPorts: boolean;
  readonly usesAliases: boolean;
  /**
   * If set, the command keeps running without the connection, and the connection's only output is the name of the
   * service that runs it.
   * @default the command ends with the connection
   */
  readonly detached?: { readonly removesFailed: boolean } | undefined;
}

/** Like {@link startRun}, with the volumes of the service that the spec names. That service need not exist, and is not changed. */
export function startSpecRun(
  api: Pick<Api, "upgrade">,
  { spec, env, stdin, tty, publishesPorts, usesAliases, detached }: SpecCommand,
  { rows: Rows, columns: Columns }: Size,
  client: string,
): Promise<Duplex> {
  const extras = {
    PublishesPorts: publishesPorts,
    UsesAliases: usesAliases,
    ...(detached && { Detach: true, RemovesFailed: detached.removesFailed }),
  };
  const body = { Spec: spec, Env: env, Stdin: stdin, Tty: tty, Rows, Columns, ...extras };
  return api.upgrade(
    callTo("POST /skep/v1/services/run", { body, headers: { [CLIENT_HEADER]: client } }),
  );
}

/** Well below the limits of a frame, and of the message in which it goes on to the node. */
const INPUT_FRAME_BYTES = 64 << 10;

/** Sends `chunks` of any size as the input of a command, and then its end. */
export async function sendStdin(
  socket: Duplex,
  chunks: AsyncIterable<Uint8Array>,
  signal: AbortSignal,
): Promise<void> {
  for await (const chunk of chunks)
    for (let at = 0; at < chunk.length; at += INPUT_FRAME_BYTES) {
      const part = chunk.subarray(at, at + INPUT_FRAME_BYTES);
      await write(socket, encodeFrame(EXEC_FRAMES.stdin, part), signal);
    }
  await write(socket, encodeFrame(EXEC_FRAMES.end, Buffer.alloc(0)), signal);
}

/** Copies the user's input until it or the command ends. */
async function sendInput(
  socket: Duplex,
  { input }: ExecTerminal,
  signal: AbortSignal,
): Promise<void> {
  try {
    await sendStdin(socket, input, signal);
  } catch (error) {
    if (!signal.aborted) throw error;
  }
}

/** As a shell reports a command that SIGINT has ended. */
const INTERRUPTED_STATUS = 130;

const CUT = "the connection was closed before the command ended";

async function* chunksOf(socket: Duplex): AsyncIterable<Uint8Array> {
  try {
    yield* socket as AsyncIterable<Uint8Array>;
  } catch (cause) {
    throw unavailable(CUT, { cause });
  }
}

/** The frames that arrive. The reader stops at the last one: the end of the connection is an error. */
export async function* framesOf(socket: Duplex): AsyncIterable<Frame> {
  const splitter = new FrameSplitter(EXEC_PAYLOAD_BYTES_MAX);
  for await (const chunk of chunksOf(socket)) yield* splitter.push(chunk);
  throw unavailable(CUT);
}

/** Copies the command's output and returns its exit status. */
async function receive(
  socket: Duplex,
  terminal: ExecTerminal,
  signal: AbortSignal,
): Promise<number> {
  let status = 0;
  for await (const { type, payload } of framesOf(socket)) {
    if (type === EXEC_FRAMES.stdout) await write(terminal.output, payload, signal);
    else if (type === EXEC_FRAMES.stderr) await write(terminal.errors, payload, signal);
    else if (type === EXEC_FRAMES.error) throw new SwarmError("aborted", payload.toString());
    else if (type === EXEC_FRAMES.exit) {
      status = Number(payload);
      break;
    }
  }
  return status;
}

function sendSize(socket: Duplex, terminal: ExecTerminal): void {
  const { rows, columns } = terminal.size();
  socket.write(encodeFrame(EXEC_FRAMES.resize, Buffer.from(`${rows} ${columns}`)));
}

/**
 * Connects the user's terminal to the command at the other end of `socket`, and returns the command's exit status.
 * Signals are sent to the command, but a second SIGINT ends the session and the command, with status 130. With a TTY, the command
 * gets every key. When `signal` aborts, both end.
 */
export async function runExec(
  socket: Duplex,
  mode: SessionMode,
  terminal: ExecTerminal,
  signal: AbortSignal,
): Promise<number> {
  using link = linked(signal);
  let interrupts = 0;
  const forward = (name: NodeJS.Signals): void =>
    void socket.write(encodeFrame(EXEC_FRAMES.signal, Buffer.from(name)));
  const releases = [
    onAbort(signal, () => socket.destroy()),
    terminal.onInterrupt((name) => {
      if (name === "SIGINT" && ++interrupts > 1) socket.destroy();
      else forward(name);
    }),
  ];
  if (mode.isOneOff && terminal.onSignal) releases.push(terminal.onSignal(forward));
  if (mode.tty) {
    if (terminal.isInputTTY) terminal.setRaw(true);
    releases.push(terminal.onResize(() => sendSize(socket, terminal)));
  }
  const sending = mode.stdin ? sendInput(socket, terminal, link.signal) : Promise.resolve();
  // An input error ends the session; it is reported by the side that reads.
  sending.catch(() => socket.destroy());
  try {
    return await receive(socket, terminal, link.signal);
  } catch (error) {
    if (interrupts < 2) throw error;
    terminal.errors.write("Interrupted twice: the command is ended without waiting for it.\n");
    return INTERRUPTED_STATUS;
  } finally {
    link.abort();
    for (const release of releases) release();
    if (mode.tty && terminal.isInputTTY) terminal.setRaw(false);
    if (mode.stdin) terminal.input.destroy();
    socket.destroy();
  }
}
