import type { Cancel, Clock } from "../../lib/clock.ts";
import { AWAKE_TICK_MS, StallMeter, type Stalls } from "../../lib/stalls.ts";

/** One thread's view of a virtual clock. Its timers can be held up, and it finds that out as `systemClock` does. */
export class StallingClock implements Clock {
  readonly #time: Clock;
  readonly #meter: StallMeter;
  #stalledUntilMs = 0;
  #tickedAtMs: number;

  constructor(time: Clock) {
    this.#time = time;
    this.#tickedAtMs = time.monotonic();
    this.#meter = new StallMeter(this.#tickedAtMs);
  }

  /** No timer fires within the next `ms`. */
  stall(ms: number): void {
    this.#catchUp();
    this.#stalledUntilMs = this.monotonic() + ms;
  }

  now(): number {
    return this.#time.now();
  }

  monotonic(): number {
    return this.#time.monotonic();
  }

  turn(): Promise<void> {
    return this.#time.turn();
  }

  after(ms: number, fire: () => void): Cancel {
    const due = (): void => {
      const leftMs = this.#stalledUntilMs - this.monotonic();
      if (leftMs > 0) cancel = this.#time.after(leftMs, due);
      else fire();
    };
    let cancel = this.#time.after(ms, due);
    return () => cancel();
  }

  stalls(): Stalls {
    this.#catchUp();
    return this.#meter.read(this.monotonic());
  }

  /** Makes the ticks that a timer would have made by now. A real one would slow down tests that skip hours. */
  #catchUp(): void {
    for (;;) {
      const atMs = Math.max(this.#tickedAtMs + AWAKE_TICK_MS, this.#stalledUntilMs);
      if (atMs > this.monotonic()) return;
      this.#meter.tick((this.#tickedAtMs = atMs));
    }
  }
}
