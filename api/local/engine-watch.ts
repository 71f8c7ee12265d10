/** Distinguishes a hung engine from one busy with a long request: only the busy one answers pings. */
import { abortable, linked, type Linked } from "../../lib/abort.ts";
import type { Cancel, Clock } from "../../lib/clock.ts";
import { deadline } from "../../lib/deadline.ts";
import { RequestError } from "../request-error.ts";

/** While a request waits for its answer, the engine is pinged at this interval. */
export const PING_AFTER_MS = 1_000;
/** An engine that leaves a ping unanswered for this long is considered hung. A restart usually takes less. */
export const HUNG_MS = 14_000;

const NEVER = new AbortController().signal;

/** The node has an engine, but gets no answer from it. */
export class SilentEngineError extends RequestError {
  /** `effect` is a clause that describes the consequence for the request. */
  constructor(effect: string, reason: "engine-silent" | "outcome-unknown" = "engine-silent") {
    super(
      503,
      `the Docker Engine of this node does not answer, so ${effect}. See: systemctl status docker`,
      { reason },
    );
  }
}

/** Aborts requests that wait for a hung engine. It sends pings only while a request waits. */
export class EngineWatch {
  readonly #ping: (signal: AbortSignal) => Promise<unknown>;
  readonly #clock: Clock;
  #probe: Promise<void> | undefined;
  #isHung = false;

  constructor(ping: (signal: AbortSignal) => Promise<unknown>, clock: Clock) {
    this.#ping = ping;
    this.#clock = clock;
  }

  /**
   * Throws {@link SilentEngineError} if the engine still hangs. A request that was sent to it would run when it
   * recovers.
   */
  async refuseHung(signal: AbortSignal): Promise<void> {
    if (!this.#isHung) return;
    const late = new SilentEngineError("the request was not sent to it");
    using limit = deadline(this.#clock, PING_AFTER_MS, signal, late);
    await abortable(this.#probed(), limit.signal);
    if (this.#isHung) throw late;
  }

  /** A child of `signal` that aborts with {@link SilentEngineError} if the engine hangs before it is disposed. */
  guard(signal: AbortSignal): Linked {
    const link = linked(signal);
    let isOver = false;
    let cancel: Cancel;
    const check = async (): Promise<void> => {
      await this.#probed();
      if (isOver) return;
      if (this.#isHung)
        link.abort(
          new SilentEngineError("the result of the request is unknown", "outcome-unknown"),
        );
      else arm();
    };
    const arm = (): void => void (cancel = this.#clock.after(PING_AFTER_MS, () => void check()));
    arm();
    return {
      ...link,
      [Symbol.dispose]() {
        isOver = true;
        cancel();
        link[Symbol.dispose]();
      },
    };
  }

  #probed(): Promise<void> {
    this.#probe ??= this.#pingInTime().finally(() => (this.#probe = undefined));
    return this.#probe;
  }

  async #pingInTime(): Promise<void> {
    using limit = deadline(this.#clock, HUNG_MS, NEVER);
    // An engine that refuses the connection does not hang: it may be finishing its requests before it stops.
    await this.#ping(limit.signal).catch(() => {});
    this.#isHung = limit.signal.aborted;
  }
}
