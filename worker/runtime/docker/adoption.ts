import type { BaseModules } from "../../../lib/base-modules.ts";
import { sleep } from "../../../lib/clock.ts";
import { Condition } from "../../../lib/condition.ts";
import { isRetryable } from "../../../lib/errors.ts";

const RETRY_MS = 1_000;

/**
 * Finds the containers of earlier runs in the background, so that a node whose engine is down can still report that. No
 * container is created or removed meanwhile.
 */
export class Adoption {
  readonly #modules: Pick<BaseModules, "clock" | "log">;
  readonly #ended = new Condition();
  #isRunning = false;

  constructor(modules: Pick<BaseModules, "clock" | "log">) {
    this.#modules = modules;
  }

  /** Repeats `adopt` until it succeeds, or the engine refuses it. */
  async run(adopt: () => Promise<void>, signal: AbortSignal): Promise<void> {
    const { clock, log } = this.#modules;
    this.#isRunning = true;
    while (this.#isRunning) {
      try {
        await adopt();
        this.#isRunning = false;
      } catch (error) {
        signal.throwIfAborted();
        this.#isRunning = isRetryable(error);
        if (this.#isRunning) await sleep(clock, RETRY_MS, signal);
        else log.warn({ err: error }, "the containers of earlier runs could not be examined");
      }
    }
    this.#ended.notifyAll();
  }

  async untilDone(signal: AbortSignal): Promise<void> {
    if (this.#isRunning) await this.#ended.wait(signal);
  }
}
