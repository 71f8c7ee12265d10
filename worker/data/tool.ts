/** The programs that work on volumes. They and their children are killed when `signal` aborts. */
import type { ChildProcess } from "node:child_process";
import { Readable, type Writable } from "node:stream";
import { systemClock } from "../../lib/clock.ts";
import { deadline } from "../../lib/deadline.ts";
import { isErrnoException } from "../../lib/errno.ts";
import { failedPrecondition, SwarmError } from "../../lib/errors.ts";
import {
  killGroup,
  LENGTHY,
  MESSAGES_CHARS_MAX,
  startProgram,
  type Program,
} from "../../lib/run-program.ts";
import { spawn } from "../../lib/spawn.ts";
import { activityOf } from "./activity.ts";

/**
 * A shell that kills the running programs when this process dies. Each input line lists all their process groups. At
 * the end of the input, which even SIGKILL of the writer causes, it kills those of the last line.
 */
const WATCHDOG =
  'while read -r line; do all=$line; done; for one in $all; do kill -9 "-$one"; done';

/** The process groups of the programs that run. */
const groups = new Set<number>();
let watchdog: Writable | null | undefined;

/**
 * From now on, the programs and their children are killed when this process ends, however it does. A parent-death signal would
 * not reach the children.
 */
export function endToolsWithProcess(): void {
  const child = spawn("/bin/sh", ["-c", WATCHDOG], {
    stdio: ["pipe", "ignore", "ignore"],
    env: {},
    detached: true,
  });
  // If the watchdog dies, this process exits too, so that no program runs unwatched. The next job starts a new process.
  const end = (): void => void process.kill(process.pid, "SIGKILL");
  child.on("error", end).on("exit", () => {
    for (const pid of groups) killGroup(pid);
    end();
  });
  watchdog = child.stdin?.on("error", () => {});
}

function watch(child: ChildProcess, pid: number): void {
  const tell = (): void => void watchdog?.write(`${[...groups].join(" ")}\n`);
  groups.add(pid);
  tell();
  child.once("exit", () => (groups.delete(pid), tell()));
}

/** A program of the node that works on a volume. */
export interface Tool extends Program {
  /** Resolves with the exit code if it is one of `good`; otherwise rejects with the program's messages. */
  ended(good?: readonly number[]): Promise<number>;
  /** The beginning of its output, if it was started with `keepsOutput`. */
  output(): string;
}

/**
 * These programs have no exit code for a full disk, so match their message. It is anchored at the end of a line, where
 * no file name can imitate it.
 */
const DISK_FULL = /(^|: )(No space left on device|(Disk q|Q)uota exceeded)( \([\w ]+\))?$/m;

function failure(program: string, code: number | null, messages: string): SwarmError {
  if (DISK_FULL.test(messages))
    return new SwarmError(
      "exhausted",
      `the disk is full: free some space (${program}: ${messages})`,
    );
  const reason = messages || (code === null ? "it was killed" : `exit code ${code}`);
  return failedPrecondition(`${program} failed: ${reason}`);
}

/** Starts a program with pipes, and with `extraPipes` more as descriptors from 3 on. */
export function startTool(
  command: readonly string[],
  signal: AbortSignal,
  {
    extraPipes = 0,
    keepsOutput = false,
    activity = activityOf(signal),
    cwd = undefined as string | undefined,
  } = {},
): Tool {
  const [name = ""] = command;
  const stdio = Array.from({ length: 3 + extraPipes }, () => "pipe" as const);
  const options = {
    stdio,
    cwd,
    env: { PATH: process.env["PATH"], LC_ALL: "C" },
    detached: true,
    signal,
  };
  let output = "";
  const keep = (text: string): string => (output = (output + text).slice(0, MESSAGES_CHARS_MAX));
  const program = startProgram(command, options, keepsOutput ? keep : undefined);
  const { pid } = program.child;
  if (pid !== undefined) watch(program.child, pid);
  if (activity && pid !== undefined) {
    activity.pids.add(pid);
    program.child.once("exit", () => (activity.pids.delete(pid), activity.step()));
  }
  const ended = async (good: readonly number[] = [0]): Promise<number> => {
    const code = await program.exit.catch((error: unknown) => {
      if (!isErrnoException(error, "ENOENT")) throw error;
      throw failedPrecondition(`${name} is not installed: install it there`);
    });
    signal.throwIfAborted();
    if (code !== null && good.includes(code)) return code;
    throw failure(name, code, program.messages());
  };
  return { ...program, ended, output: () => output };
}

/** Pipes `chunks` into `tool`. If they fail, the tool is killed, since it would otherwise succeed on a partial list. */
export function feed(tool: Tool, chunks: AsyncIterable<Uint8Array> | readonly []): void {
  const input = Readable.from(chunks, { highWaterMark: 1 });
  input.on("error", tool.stop).pipe(tool.child.stdin as Writable);
}

/** Runs a program to its end, and returns the beginning of its output. */
export async function runTool(
  command: readonly string[],
  signal: AbortSignal,
  good?: readonly number[],
): Promise<string> {
  const tool = startTool(command, signal, { keepsOutput: true });
  await tool.ended(good);
  return tool.output();
}

/** Writes the file system of `path` to its disk. */
export async function syncDisk(path: string, signal: AbortSignal): Promise<void> {
  using _ = activityOf(signal)?.flushing();
  await runTool(["sync", "-f", path], signal);
}

/** Removes a directory, if it exists, even after `work` was aborted. It follows no symlink, and handles any name and depth. */
export async function removeAll(path: string, work?: AbortSignal): Promise<void> {
  using limit = deadline(systemClock, LENGTHY.timeoutMs, new AbortController().signal);
  const options = { keepsOutput: true, activity: work && activityOf(work) };
  await startTool(["rm", "-rf", "--", path], limit.signal, options).ended();
}
