import type { ExecTerminal } from "../client/calls/exec.ts";
import type { Clock } from "../lib/clock.ts";
import type { DefaultPaths } from "../contract/default-paths.ts";
import type { OpenRepository } from "../contract/offsite/repository.ts";
import type { BackupSummary } from "../contract/backup-summary.ts";
import type { Random } from "../lib/random.ts";
import { textOf } from "../lib/text-file.ts";
import type { Endpoint } from "../client/transport/endpoint.ts";
import type { Api } from "../client/api.ts";
import type { OpenHost } from "../client/hosts/host.ts";
import type { DaemonStarter } from "./daemon/start.ts";

export interface Output {
  write(text: string): void;
  /** Resolves when the reader has caught up. Endless streams wait for it between writes. */
  drained(): Promise<void>;
  /** Makes the command fail if the reader goes away, because an archive that is cut off is useless. */
  requireReader?(): void;
  /** For the output of another program: if the reader goes away, the command ends silently, as that one would by SIGPIPE. */
  relay?(): void;
  /** Whether the output is a terminal on which lines can be redrawn and coloured. */
  readonly isTTY: boolean;
  /** Width in characters; 80 when unknown. */
  readonly columns: number;
  /** Height in lines. @default unknown */
  readonly rows?: number | undefined;
}

/** Reads files by name; `-` is standard input. */
export type ReadFile = (path: string) => Promise<Buffer>;

/** Reads a text file named by the user. Throws `invalid` if it is not text. */
export async function readText(
  path: string,
  { readFile }: Pick<Context, "readFile">,
): Promise<string> {
  return textOf(await readFile(path), path === "-" ? "standard input" : path);
}

/** The environment of the commands. Tests pass their own. */
export interface Context {
  readonly out: Output;
  readonly err: Output;
  readonly env: Readonly<Record<string, string | undefined>>;
  readonly clock: Clock;
  /** Loaded only when it is needed, which is rare. */
  readonly random: () => Promise<Random>;
  readonly paths: DefaultPaths;
  readonly configDir: string;
  /** The socket of root's swarmd, if there is one and the user's own default differs. */
  readonly systemSocket: () => Promise<string | undefined>;
  /** Aborted by Ctrl-C. */
  readonly signal: AbortSignal;
  readonly readFile: ReadFile;
  /** Opens a possibly large file as a stream; `-` is standard input. */
  readonly openFile: (path: string) => Promise<AsyncIterable<Uint8Array>>;
  /**
   * Asks `question` and returns one line from the user; empty at the end of standard input. `hidden` input is not
   * echoed.
   */
  readonly ask: (question: string, signal: AbortSignal, hidden?: boolean) => Promise<string>;
  /** Opens a client. `signal` aborts its requests. `onLeaderless` is called for each answer of a manager without a leader. */
  readonly connect: (
    endpoint: Endpoint,
    signal: AbortSignal,
    onLeaderless?: () => void,
    /** Called when the manager at `url` takes the place of another. */
    onFallback?: (reason: string, url: string) => void,
  ) => Promise<Api>;
  readonly daemon: DaemonStarter;
  /** Restores a decrypted backup in memory and returns a summary. Throws `invalid` when it cannot be restored. */
  readonly proveBackup: (
    backup: AsyncIterable<Uint8Array>,
    signal: AbortSignal,
  ) => Promise<BackupSummary>;
  readonly terminal: Terminal;
  /**
   * Whether the steps of stopping and starting services are not printed.
   * @default false
   */
  readonly isQuiet?: boolean;
  /** The root directory of the machine that `install` sets up. */
  readonly machineRoot: string;
  /** Runs a program of this machine with the user's terminal. Returns its exit status; 127 if there is none. */
  readonly runTool: (command: readonly string[]) => Promise<number>;
  /** Opens a machine by its SSH destination. @default with `ssh`, which is loaded only by the commands that need it */
  readonly openHost?: OpenHost;
  /** @default restic */
  readonly openRepository?: OpenRepository;
  /** The user and machine that run the command, `user@host`, for the record of changes and the audit log. */
  readonly client: string;
}

/** The user's terminal, for commands that control it directly. */
export interface Terminal extends ExecTerminal {
  /** Whether the input is a file or a pipe with data. @default it is not */
  hasUnreadInput?(): Promise<boolean>;
  /** Suspends this process group, as Ctrl-Z does. Returns when it resumes. */
  suspend(): void;
  /** Calls `listener` when the process continues after it was stopped. Returns a function that unsubscribes it. */
  onContinue(listener: () => void): () => void;
}
