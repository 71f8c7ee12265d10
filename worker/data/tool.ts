import type { ChildProcess } from "node:child_process";
import { once } from "node:events";
import { onAbort } from "../../lib/abort.ts";
import { isErrnoException } from "../../lib/errno.ts";
import { SwarmError } from "../../lib/errors.ts";
import { spawn } from "../../lib/spawn.ts";

/** How much of a program's messages is kept. */
const MESSAGES_CHARS_MAX = 2_000;

/** A program of the node that works on a volume. */
export interface Tool {
  readonly child: ChildProcess;
  /** Its last messages on standard error. */
  messages(): string;
  /** Resolves with the exit code if it is one of `good`; otherwise rejects with the program's messages. */
  ended(good?: readonly number[]): Promise<number>;
}

function failure(program: string, messages: string): SwarmError {
  if (/No space left on device|Disk quota exceeded/.test(messages))
    return new SwarmError(
      "exhausted",
      `the disk is full: free some space (${program}: ${messages})`,
    );
  return new SwarmError("failed-precondition", `${program} failed: ${messages || "it was killed"}`);
}

/** Children that outlive their program would keep its pipes open. */
function killGroup(pid: number | undefined): void {
  try {
    if (pid !== undefined) process.kill(-pid, "SIGKILL");
  } catch (error) {
    if (!isErrnoException(error, "ESRCH")) throw error;
  }
}

/**
 * Starts a program with pipes, and with `extra` more as descriptors from 3 on. It and its children are killed when
 * `signal` aborts.
 */
export function startTool(
  [program = "", ...args]: readonly string[],
  signal: AbortSignal,
  extra = 0,
): Tool {
  const stdio = Array.from({ length: 3 + extra }, () => "pipe" as const);
  const env = { PATH: process.env["PATH"], LC_ALL: "C" };
  const child = spawn(program, args, { stdio, env, detached: true });
  let messages = "";
  child.stderr?.on("data", (data) => (messages = (messages + data).slice(-MESSAGES_CHARS_MAX)));
  // A broken pipe is followed by the exit code, which says more.
  for (const stream of child.stdio) stream?.on("error", () => {});
  const release = onAbort(signal, () => child.kill("SIGKILL"));
  child.once("exit", () => killGroup(child.pid));
  const exit = Promise.all([once(child, "exit"), child.stderr && once(child.stderr, "close")]);
  exit.then(release, release);
  return {
    child,
    messages: () => messages.trim(),
    ended: async (good = [0]) => {
      await exit.catch((error: unknown) => {
        if (!isErrnoException(error, "ENOENT")) throw error;
        throw new SwarmError(
          "failed-precondition",
          `${program} is not installed: install it there`,
        );
      });
      signal.throwIfAborted();
      if (child.exitCode !== null && good.includes(child.exitCode)) return child.exitCode;
      throw failure(program, messages.trim());
    },
  };
}

/** The beginning of a program's output. */
export function outputOf({ child }: Tool): () => string {
  let output = "";
  child.stdout?.on("data", (data) => (output = (output + data).slice(0, MESSAGES_CHARS_MAX)));
  return () => output;
}

/** Runs a program to its end, and returns the beginning of its output. */
export async function runTool(
  command: readonly string[],
  signal: AbortSignal,
  good?: readonly number[],
): Promise<string> {
  const tool = startTool(command, signal);
  const output = outputOf(tool);
  await Promise.all([tool.ended(good), tool.child.stdout && once(tool.child.stdout, "close")]);
  return output();
}
