import type Docker from "dockerode";
import { linked } from "../../../lib/abort.ts";
import { sleep, type Clock } from "../../../lib/clock.ts";
import { SwarmError } from "../../../lib/errors.ts";
import type { Logger } from "../../../lib/log.ts";
import { engineCall } from "./engine-client.ts";
import { deadline } from "../../../lib/deadline.ts";

const PING_PERIOD_MS = 5_000;
/** Long enough for a machine that is short of CPU. */
const PING_TIMEOUT_MS = 5_000;
/** An engine that has been silent for this long gets no new tasks; a restart takes less. */
const AWAY_MS = 10_000;
/**
 * After this time, tasks that still wait for the engine fail, so that others replace them. By then the managers
 * know that the engine is away, and place them on other nodes.
 */
const LOST_MS = 40_000;

export interface EnginePresenceModules {
  readonly docker: Pick<Docker, "ping">;
  readonly clock: Clock;
  readonly log: Logger;
}

/**
 * Tracks whether the engine answers: one that is down refuses connections, one that hangs does not answer at all.
 */
export class EnginePresence {
  readonly #modules: EnginePresenceModules;
  readonly #waiting = new Set<() => void>();
  /** When an answer was first missing; null while the engine answers. */
  #silentSince: number | null = null;

  constructor(modules: EnginePresenceModules) {
    this.#modules = modules;
  }

  /** Whether the engine has been silent for longer than a restart takes. */
  get isAway(): boolean {
    return this.#silentMs >= AWAY_MS;
  }

  /**
   * Runs `work`. If the engine is lost, or gets lost meanwhile, rejects with `failed-precondition` and aborts the
   * signal of `work`.
   */
  async unlessLost<T>(work: (signal: AbortSignal) => Promise<T>, signal: AbortSignal): Promise<T> {
    if (this.#silentMs >= LOST_MS) throw lost();
    using link = linked(signal);
    const giveUp = (): void => link.abort(lost());
    this.#waiting.add(giveUp);
    try {
      return await work(link.signal);
    } finally {
      this.#waiting.delete(giveUp);
    }
  }

  /** Pings the engine until `signal` aborts. */
  async run(signal: AbortSignal): Promise<void> {
    const { clock, log } = this.#modules;
    while (!signal.aborted) {
      const wasAway = this.isAway;
      // Counted from the failure, not from the ping: this process itself may have been suspended.
      if (await this.#answers(signal)) this.#silentSince = null;
      else this.#silentSince ??= clock.monotonic();
      if (this.isAway && !wasAway)
        log.warn("the Docker Engine is unavailable: the node gets no new containers");
      if (wasAway && !this.isAway) log.info("the Docker Engine is available again");
      if (this.#silentMs >= LOST_MS) for (const giveUp of this.#waiting) giveUp();
      await sleep(clock, PING_PERIOD_MS, signal);
    }
  }

  get #silentMs(): number {
    if (this.#silentSince === null) return 0;
    return this.#modules.clock.monotonic() - this.#silentSince;
  }

  async #answers(signal: AbortSignal): Promise<boolean> {
    const { docker, clock } = this.#modules;
    using link = deadline(clock, PING_TIMEOUT_MS, signal);
    try {
      await engineCall(() => docker.ping(), link.signal);
      return true;
    } catch (error) {
      if (signal.aborted) throw error;
      return false;
    }
  }
}

function lost(): SwarmError {
  const text = `the Docker Engine of the node has not answered for ${LOST_MS / 1_000} s`;
  return new SwarmError("failed-precondition", text);
}
