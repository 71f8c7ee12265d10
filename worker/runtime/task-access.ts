import type { Duplex, Readable, Writable } from "node:stream";
import type { PathInfo } from "../../contract/api/archive-types.ts";
import type { Confinement, PortConfig, TerminalWindow } from "../../proto/generated.ts";

export type TerminalSize = TerminalWindow;

/** A command to run inside a task, beside its own program. */
export interface ExecRequest {
  /** Program and arguments; never empty. The program is looked up in the task's PATH. */
  readonly command: readonly string[];
  /** `KEY=value` entries, on top of the task's environment. */
  readonly env: readonly string[];
  /** `user[:group]`; empty = the task's user. */
  readonly user: string;
  /** Absolute path inside the task; empty = the task's directory. */
  readonly dir: string;
  /** Whether the command reads what is written to the session; otherwise its input is empty. */
  readonly stdin: boolean;
  /** Size of the command's terminal; null = plain pipes. */
  readonly terminal: TerminalSize | null;
  /**
   * For a command in a process task: the limits that apply because a non-admin has specified it.
   * @default that of the task
   */
  readonly confinement?: Confinement | null;
}

export interface OutputChunk {
  /** With a terminal, all output is on `stdout`. */
  readonly stream: "stdout" | "stderr";
  readonly data: Uint8Array;
}

export interface ExecSession {
  /** The command's input; ending the stream ends the input. Applies backpressure as the command reads. */
  readonly input: Writable;
  /** The command's output, produced only as fast as it is read; ends when the command has ended and all was read. */
  readonly output: AsyncIterable<OutputChunk>;
  /**
   * The exit status: 126 = cannot be executed, 127 = not found, 128 + n = ended by signal n. A command whose output
   * is not read may never end.
   */
  wait(signal: AbortSignal): Promise<number>;
  /** Does nothing without a terminal, or after the command has ended. */
  resize(size: TerminalSize): Promise<void>;
  /** Signals the command and its descendants. Throws `unimplemented` if the runtime cannot. */
  signal(name: NodeJS.Signals): Promise<void>;
  /** Ends the command and its descendants if they still run. */
  close(): Promise<void>;
}

/** The processes of a task as `docker top` shows them: each row has one cell per title. */
export interface ProcessList {
  readonly titles: readonly string[];
  readonly processes: readonly (readonly string[])[];
}

/** Resources in use by a task at one moment; null = unknown to the runtime. */
export interface TaskUsage {
  /** Time of the measurement, milliseconds since the epoch. */
  readonly atMs: number;
  /** CPU time of all processes since the start of the task, nanoseconds. Never decreases. */
  readonly cpuNs: number;
  readonly memoryBytes: number;
  /** The task's limit, or else the machine's memory. */
  readonly memoryLimitBytes: number;
  readonly pids: number | null;
  readonly networkReceivedBytes: number | null;
  readonly networkSentBytes: number | null;
  readonly blockReadBytes: number | null;
  readonly blockWrittenBytes: number | null;
}

export interface NetworkLocation {
  /** The process from which the task's others descend. */
  readonly pid: number;
  /** Command prefix for running in the namespace. @default `nsenter` alone */
  readonly enter?: readonly string[] | undefined;
  /** Ports of the node on which the program may listen instead of their targets. @default none */
  readonly ports?: readonly PortConfig[] | undefined;
}

/** The files of a task. Paths are absolute, and archives are in tar's format. */
export interface TaskFiles {
  stat(path: string): Promise<PathInfo>;
  read(path: string): Promise<AsyncIterable<Uint8Array>>;
  /** Unpacks `archive` into a directory. */
  write(path: string, archive: Readable, copiesOwner: boolean): Promise<void>;
}

/** Access to a running task. Each method throws `failed-precondition` if the task does not run. */
export interface TaskAccess {
  /**
   * Starts a command with the task's environment, user, directory, namespaces and limits. Throws `invalid` for an
   * unknown user or directory; a command that does not exist exits with 127.
   */
  exec(request: ExecRequest, signal: AbortSignal): Promise<ExecSession>;
  /** Attaches to the task's main program, which has been waiting for a client. @default not supported */
  attach?(request: ExecRequest, signal: AbortSignal): Promise<ExecSession>;
  /** Sends a signal to the main process. */
  kill(name: NodeJS.Signals, signal: AbortSignal): Promise<void>;
  /** `signal` also ends the transfers. @default not supported */
  files?(signal: AbortSignal): Promise<TaskFiles>;
  top(signal: AbortSignal): Promise<ProcessList>;
  usage(signal: AbortSignal): Promise<TaskUsage>;
  /**
   * Connects to a TCP port in the task's own network; half-closes are passed on in both directions. Throws
   * `unavailable` if nothing listens there.
   */
  dial(port: number, signal: AbortSignal): Promise<Duplex>;
  /** For probes. Never cached. @default not supported */
  locate?(signal: AbortSignal): Promise<NetworkLocation>;
}
