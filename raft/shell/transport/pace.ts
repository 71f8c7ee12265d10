import { sleep, type Clock } from "../../../lib/clock.ts";

/**
 * Combined rate of all snapshots that a member sends. They share the processor, the disk and the network with
 * heartbeats and appends, which must not be delayed by them.
 */
export const SNAPSHOT_BYTES_PER_SECOND = 50 * 1024 * 1024;

const SECOND_MS = 1000;

/** Limits the combined rate of all users to a number of bytes per second. */
export class Pace {
  readonly #bytesPerSecond: number;
  readonly #clock: Clock;
  /** When the bytes counted so far will have been sent at the allowed rate, monotonic ms. */
  #paidAt = -Infinity;

  constructor(bytesPerSecond: number, clock: Clock) {
    this.#bytesPerSecond = bytesPerSecond;
    this.#clock = clock;
  }

  /** Counts `bytes`, and resolves when the next ones may be sent. */
  async spend(bytes: number, signal: AbortSignal): Promise<void> {
    const now = this.#clock.monotonic();
    this.#paidAt = Math.max(this.#paidAt, now) + (bytes / this.#bytesPerSecond) * SECOND_MS;
    await sleep(this.#clock, this.#paidAt - now, signal);
  }
}
