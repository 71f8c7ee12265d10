import type { BaseModules } from "../../../lib/base-modules.ts";
import { sleep, type Clock } from "../../../lib/clock.ts";
import { unavailable } from "../../../lib/errors.ts";
import type { Logger } from "../../../lib/log.ts";
import {
  findMarked,
  isAlive,
  signalGroup,
  signalProcess,
  processTree,
  type MarkedProcess,
} from "../proc.ts";

/** Maximum rescans for processes that were started while others were being killed. */
const ROUNDS_MAX = 100;
/** Pause before each rescan, to let killed processes exit. */
const ROUND_PAUSE_MS = 10;

/**
 * Finds and kills processes that left their task's group (daemons) or were orphaned, by the marks in their
 * environment. A process that has cleared its environment cannot be found.
 */
export class Leftovers {
  readonly #worker: string;
  readonly #clock: Clock;
  readonly #log: Logger;
  #ended = new Set<string>();
  #sweep: Promise<void> | null = null;
  #next: Promise<void> | null = null;

  /** `worker` is the mark that distinguishes this worker's processes from those of others. */
  constructor(worker: string, { clock, log }: Pick<BaseModules, "clock" | "log">) {
    this.#worker = worker;
    this.#clock = clock;
    this.#log = log;
  }

  /**
   * Kills the leftover processes of an ended task; resolves when none remain, or when they cannot be killed. Scans
   * every process of the machine, once for all tasks that end at about the same time.
   */
  end(taskId: string): Promise<void> {
    this.#ended.add(taskId);
    this.#next ??= this.#afterSweep();
    return this.#next;
  }

  /**
   * Kills every process of this worker for which `isLeft` holds, and those started meanwhile. Throws `unavailable`
   * if some are still there after about a second.
   */
  async endAll(isLeft: (found: MarkedProcess) => boolean): Promise<void> {
    const { signal } = new AbortController();
    for (let round = 0; round < ROUNDS_MAX; round++) {
      const left = (await findMarked(this.#worker)).filter(isLeft);
      if (left.length === 0) return;
      for (const found of left) kill(found);
      await sleep(this.#clock, ROUND_PAUSE_MS, signal);
    }
    throw unavailable("killed processes are still running");
  }

  async #afterSweep(): Promise<void> {
    await this.#sweep;
    this.#sweep = this.#next;
    this.#next = null;
    const ended = this.#ended;
    this.#ended = new Set();
    try {
      await this.endAll(({ taskId }) => ended.has(taskId));
    } catch (error) {
      // The next start of swarmd looks for them again.
      this.#log.error(
        { taskIds: [...ended], err: error },
        "processes of ended tasks could not be killed",
      );
    }
  }
}

/** Kills a process and its group, unless the pid was reused since. */
function kill({ pid, startTime, group, session }: MarkedProcess): void {
  if (!isAlive(pid, startTime)) return;
  // Tasks and their helpers have their own sessions: their groups contain no other processes.
  if (session > 1 && group > 1) signalGroup(group, "SIGKILL");
  else signalProcess(pid, "SIGKILL");
}

/**
 * Kills the commands that users ran inside tasks through an earlier swarmd, with their descendants: no one is
 * connected to them any more. Processes that such a command detached on purpose keep running.
 */
export function endLostCommands(marked: readonly MarkedProcess[]): void {
  for (const { pid, startTime, session, parent, isCommand } of marked) {
    // A command leads its own session; those of this swarmd are its children.
    if (!isCommand || pid !== session || parent === process.pid) continue;
    if (!isAlive(pid, startTime)) continue;
    const below = processTree(pid);
    signalGroup(pid, "SIGKILL");
    for (const found of below) signalProcess(found.pid, "SIGKILL");
  }
}
