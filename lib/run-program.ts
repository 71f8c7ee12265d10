/** Runs programs that are expected to end, with limits on their time and output. Others are started with spawn.ts. */
import type { ChildProcess, SpawnOptions } from "node:child_process";
import { once } from "node:events";
import type { Readable } from "node:stream";
import { onAbort } from "./abort.ts";
import { systemClock } from "./clock.ts";
import { tryOr } from "./errno.ts";
import { failedPrecondition, SwarmError } from "./errors.ts";
import { spawn } from "./spawn.ts";
import { afterAwake } from "./stalls.ts";

/** Maximum length of the tail of a program's standard error that is kept. */
export const MESSAGES_CHARS_MAX = 2_000;

/** The default limit of standard output. A table of 100,000 sockets fits. */
const OUTPUT_CHARS_MAX = 16 << 20;

/** Time limits for a program that does next to nothing, and for one that copies a whole file system. */
export const BRIEF = { timeoutMs: 60_000 } as const;
export const LENGTHY = { timeoutMs: 6 * 3_600_000 } as const;

/** A time limit or a signal is required. `killSignal` is SIGKILL by default. The children of a `detached` program end with it. */
export type ProgramOptions = Pick<
  SpawnOptions,
  "cwd" | "env" | "stdio" | "detached" | "killSignal"
> & {
  readonly timeoutMs?: number;
  readonly signal?: AbortSignal;
  /** SIGKILL follows `killSignal` after this time. Until then the program can print, and so clean up. */
  readonly graceMs?: number;
} & ({ readonly timeoutMs: number } | { readonly signal: AbortSignal });

export interface Program {
  readonly child: ChildProcess;
  /** The end of its standard error. */
  readonly messages: () => string;
  /** Kills it, and rejects {@link exit} with `reason`. */
  readonly stop: (reason: unknown) => void;
  /** The exit code; null after a signal. Rejects with the system's error if it cannot start, `deadline`, or the abort reason. */
  readonly exit: Promise<number | null>;
}

export function killGroup(pid: number | undefined): void {
  if (pid !== undefined) tryOr(() => process.kill(-pid, "SIGKILL"), false, "ESRCH");
}

/** Starts a program. Without `onOutput`, the caller reads its standard output, also after the exit. */
export function startProgram(
  [file = "", ...args]: readonly string[],
  { signal, timeoutMs, graceMs, killSignal = "SIGKILL", ...options }: ProgramOptions,
  onOutput?: (text: string) => void,
): Program {
  const child = spawn(file, args, options);
  let messages = "";
  let failure: unknown;
  child.stderr?.on("data", (data) => (messages = (messages + data).slice(-MESSAGES_CHARS_MAX)));
  const read = [child.stderr, onOutput && child.stdout?.setEncoding("utf8").on("data", onOutput)];
  // A broken pipe is followed by the exit code, which is more informative.
  for (const stream of child.stdio ?? []) stream?.on("error", () => {});
  if (options.detached) child.once("exit", () => killGroup(child.pid));
  const kill = (how: NodeJS.Signals | number): void => {
    if (child.pid !== undefined) child.kill(how);
    // Its children may keep the pipes open.
    for (const pipe of read) pipe?.destroy();
  };
  let endGrace: (() => void) | undefined;
  const stop = (reason: unknown): void => {
    failure ??= reason;
    const isRunning = child.pid !== undefined && child.exitCode === null && !child.signalCode;
    if (graceMs === undefined || !isRunning) return kill(killSignal);
    if (endGrace) return;
    child.kill(killSignal);
    endGrace = systemClock.after(graceMs, () => kill("SIGKILL"));
  };
  const late = (): void => stop(new SwarmError("deadline", `${file} did not end in time`));
  const cancel = timeoutMs === undefined ? undefined : afterAwake(systemClock, timeoutMs, late);
  const ended = Promise.all([
    once(child, "exit"),
    ...read.map((pipe) => pipe && once(pipe, "close")),
  ]);
  const release = signal && onAbort(signal, () => stop(signal.reason));
  const exit = ended
    .finally(cancel)
    .finally(release)
    .finally(() => endGrace?.())
    .then(() => (failure === undefined ? child.exitCode : Promise.reject(failure)));
  // The caller may be busy with the streams until later.
  exit.catch(() => {});
  return { child, messages: () => messages.trim(), stop, exit };
}

/** Runs a program to its end, whatever its exit code. Throws like {@link Program.exit}, and `exhausted` for too much output. */
export async function tryProgram(
  command: readonly string[],
  options: ProgramOptions & { readonly input?: Readable; readonly outputCharsMax?: number },
): Promise<{ readonly code: number | null; readonly out: string; readonly messages: string }> {
  const { input, outputCharsMax = OUTPUT_CHARS_MAX, ...rest } = options;
  let out = "";
  const { child, messages, stop, exit } = startProgram(command, rest, (text) => {
    if (out.length + text.length <= outputCharsMax) out += text;
    else stop(new SwarmError("exhausted", `the output of ${command[0]} is too long`));
  });
  if (input && child.stdin) input.on("error", stop).pipe(child.stdin);
  else child.stdin?.end();
  const code = await exit.finally(() => input?.destroy());
  return { code, out, messages: messages() };
}

/** Like {@link tryProgram}, but returns the output, and throws `failed-precondition` unless the exit code is 0. */
export async function runProgram(
  command: readonly string[],
  options: ProgramOptions,
): Promise<string> {
  const { code, out, messages } = await tryProgram(command, options);
  if (code === 0) return out;
  const reason = messages || (code === null ? "it was killed" : `exit code ${code}`);
  throw failedPrecondition(`${command[0]} failed: ${reason}`);
}
