import type { BaseModules } from "../../lib/base-modules.ts";
import { deadline } from "../../lib/deadline.ts";
import { isRetryable } from "../../lib/errors.ts";
import { Condition } from "../../lib/condition.ts";
import type { SettleResponse, Task } from "../../proto/generated.ts";

/**
 * Maximum time that a task waits until other nodes know of it. Slightly longer than the leader's own limit, so that the
 * leader can answer which nodes are slow.
 */
export const SETTLE_MAX_MS = 2_500;

/** Asks the leader whether the other nodes know the task's current state. */
export type AskLeader = (task: Task, signal: AbortSignal) => Promise<SettleResponse>;

export type SettlingModules = Pick<BaseModules, "clock" | "log">;

/** Waits a limited time until other nodes know of a task, by asking the current leader. */
export class Settling {
  readonly #modules: SettlingModules;
  readonly #changed = new Condition();
  #ask: AskLeader | undefined;

  constructor(modules: SettlingModules) {
    this.#modules = modules;
  }

  /** Sets the leader to ask. Returns a function to call when that leader is gone. */
  lead(ask: AskLeader): () => void {
    this.#ask = ask;
    this.#changed.notifyAll();
    return () => {
      if (this.#ask === ask) this.#ask = undefined;
    };
  }

  /**
   * Returns when the other nodes know the task's current state, or after a timeout: a task must proceed even without a
   * leader.
   */
  async settle(task: Task, signal: AbortSignal): Promise<void> {
    using link = deadline(this.#modules.clock, SETTLE_MAX_MS, signal);
    try {
      while (!(await this.#isAnswered(task, link.signal))) await this.#changed.wait(link.signal);
    } catch (error) {
      signal.throwIfAborted();
      if (!link.signal.aborted) throw error;
      this.#modules.log.warn(
        { taskId: task.id },
        "no leader answered whether other nodes know of a task",
      );
    }
  }

  /** False if the next leader must be asked. */
  async #isAnswered(task: Task, signal: AbortSignal): Promise<boolean> {
    const { log } = this.#modules;
    const ask = this.#ask;
    if (!ask) return false;
    try {
      const { behind } = await ask(task, signal);
      if (behind.length > 0)
        log.warn({ taskId: task.id, behind }, "some nodes have not applied a task's change yet");
      return true;
    } catch (error) {
      signal.throwIfAborted();
      log.debug(
        { taskId: task.id, err: error },
        "other nodes may not have applied a task's change yet",
      );
      // The next leader may have been set while this one failed.
      if (this.#ask && this.#ask !== ask) return this.#isAnswered(task, signal);
      // A refusal counts as an answer, because the next leader would refuse the same request. The task goes on without the confirmation.
      return !isRetryable(error);
    }
  }
}
