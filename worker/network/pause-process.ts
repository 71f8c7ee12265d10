import type { ChildProcess } from "node:child_process";
import { closeSync, ftruncateSync, openSync } from "node:fs";
import { basename, join } from "node:path";
import { sleep, type Clock } from "../../lib/clock.ts";
import { spawn } from "../../lib/spawn.ts";
import { findMarked, readStat, textOf, WORKER_MARK, type ProcessStat } from "../runtime/proc.ts";
import { TOOL_ENV } from "./kernel/tools.ts";

/** Timeout for a process to become ready, milliseconds, and the interval between checks. */
const START_MAX_MS = 20_000;
const CHECK_MS = 10;
/** Maximum length of its output in an error message, characters. */
const FAILURE_MAX = 300;

/** The idle process that keeps the namespaces of `dir`, if there is one. */
export async function findPauseProcess(dir: string): Promise<ProcessStat | undefined> {
  return (await findMarked(dir)).find(({ pid }) => isPauseProcess(pid));
}

function isPauseProcess(pid: number): boolean {
  return textOf(`/proc/${pid}/comm`).trim() === "sleep";
}

/**
 * Starts an idle process that keeps namespaces while no other process is in them; or returns why that failed.
 * @param unshare command prefix for running in new namespaces
 */
export async function startPauseProcess(
  unshare: readonly string[],
  dir: string,
  clock: Clock,
  signal: AbortSignal,
): Promise<ProcessStat | string> {
  const pauseProcess = new Detached([...unshare, "sleep", "infinity"], dir);
  const failure = await pauseProcess.until(() => isPauseProcess(pauseProcess.pid), clock, signal);
  return failure === "" ? (readStat(pauseProcess.pid) ?? "it has ended") : failure;
}

export function errorsFileOf(program: string, dir: string): string {
  return join(dir, `${basename(program)}.errors`);
}

/** A process that outlives its parent. Its error output goes to a file in `dir`, which also identifies it. */
export class Detached {
  readonly #child: ChildProcess;
  readonly #errors: string;
  #isOver = false;

  constructor([program = "", ...args]: readonly string[], dir: string) {
    this.#errors = errorsFileOf(program, dir);
    // Opened for appending, so that the file can be emptied while the process runs.
    const errors = openSync(this.#errors, "a", 0o600);
    ftruncateSync(errors);
    this.#child = spawn(program, args, {
      cwd: "/",
      env: { PATH: TOOL_ENV["PATH"], [WORKER_MARK]: dir },
      detached: true,
      stdio: ["ignore", "ignore", errors],
    });
    closeSync(errors);
    this.#child.unref();
    const end = (): void => void (this.#isOver = true);
    this.#child.once("error", end).once("exit", end);
  }

  get pid(): number {
    return this.#child.pid ?? 0;
  }

  /** Waits for `isReady`. Returns empty on success; on failure, kills the process and returns the reason. */
  async until(
    isReady: () => boolean | Promise<boolean>,
    clock: Clock,
    signal: AbortSignal,
  ): Promise<string> {
    const began = clock.monotonic();
    while (!(await isReady())) {
      const isLate = clock.monotonic() - began > START_MAX_MS;
      if (this.#isOver || isLate) {
        this.#child.kill("SIGKILL");
        const said = textOf(this.#errors).trim().slice(-FAILURE_MAX);
        return said || (isLate ? "it takes too long" : "it has ended");
      }
      await sleep(clock, CHECK_MS, signal);
    }
    return "";
  }
}
