import type { Clock } from "../../../lib/clock.ts";
import { Limit } from "../../../lib/limit.ts";
import type { EngineEvents } from "./engine-events.ts";

/**
 * Concurrent container stops per CPU. After a container has ended, the engine cleans up in a few stages, each behind
 * one lock. If all containers were stopped at once, they would pass through these together, with only one stage busy at
 * any time, and the first deletion would have to wait for all of them.
 */
const STOPS_PER_CPU = 5;
/**
 * A container that is still running this long after its signal is using its grace period, and the next ones need
 * not wait for it.
 */
const STOP_PATIENCE_MS = 300;
/**
 * Maximum time that the next containers wait for a busy engine: until it has sent the signal, and again while it cleans
 * up after the container has exited.
 */
const ENGINE_PATIENCE_MS = 5_000;

export interface StopsModules {
  readonly clock: Clock;
  readonly events: Pick<EngineEvents, "subscribe">;
}

/** Stops a few containers at once; none waits for the grace period of another. */
export class Stops {
  readonly #limit: Limit;
  readonly #modules: StopsModules;

  constructor(cpus: number, modules: StopsModules) {
    this.#limit = new Limit(STOPS_PER_CPU * cpus);
    this.#modules = modules;
  }

  /**
   * Runs `stop`, which stops the task's container, when a slot is free, and returns its result. Rejects with the
   * signal's reason if it aborts first.
   */
  async run(taskId: string, stop: () => Promise<void>, signal: AbortSignal): Promise<void> {
    const { stopped } = await this.#limit.run(async () => {
      const underWay = stop();
      await this.#room(taskId, underWay);
      // Not awaited here: the container may be using its grace period.
      return { stopped: underWay };
    }, signal);
    await stopped;
  }

  /** Resolves when the next container may be stopped. */
  #room(taskId: string, stopped: Promise<void>): Promise<void> {
    const { clock, events } = this.#modules;
    return new Promise((resolve) => {
      const leave = (): void => {
        cancel();
        unsubscribe();
        resolve();
      };
      let cancel = clock.after(ENGINE_PATIENCE_MS, leave);
      const unsubscribe = events.subscribe(taskId, (action) => {
        if (action !== "kill" && action !== "die") return;
        cancel();
        cancel = clock.after(action === "kill" ? STOP_PATIENCE_MS : ENGINE_PATIENCE_MS, leave);
      });
      stopped.then(leave, leave);
    });
  }
}
