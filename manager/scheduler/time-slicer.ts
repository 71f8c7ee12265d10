import type { Clock } from "../../lib/clock.ts";

/** How long work may go on before the event loop gets its turn. */
const SLICE_MS = 2;

/** Number of short steps between two reads of the clock. */
const STEPS_PER_LOOK = 32;

/** Divides long work into slices that do not block the event loop. */
export class TimeSlicer {
  readonly #clock: Clock;
  #endsMs: number;
  #steps = 0;

  constructor(clock: Clock) {
    this.#clock = clock;
    this.#endsMs = clock.monotonic() + SLICE_MS;
  }

  /** Whether the time slice is over. `isLong` means that the last step may have taken long. */
  isOver(isLong: boolean): boolean {
    if (!isLong && ++this.#steps % STEPS_PER_LOOK !== 0) return false;
    return this.#clock.monotonic() >= this.#endsMs;
  }

  /** Gives the event loop its turn and starts the next slice. */
  async pause(): Promise<void> {
    await this.#clock.turn();
    this.#endsMs = this.#clock.monotonic() + SLICE_MS;
  }
}
