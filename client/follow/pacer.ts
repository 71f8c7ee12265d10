/** Events that follow each other this closely are answered by one reading. */
export const BURST_MS = 200;

/** Readings are at least this far apart. */
const GAP_MIN_MS = 1_000;

/** Reading may take this part of the time, so that a large or busy swarm is read less often. */
const SHARE = 0.1;

/** When the last reading ended, and how long it took, in milliseconds of one clock. */
export interface Reading {
  readonly endedAt: number;
  readonly tookMs: number;
}

/** How long to wait with the next reading after an event at `now`. */
export function waitMs(now: number, last: Reading | undefined): number {
  if (!last) return 0;
  const gap = Math.max(GAP_MIN_MS, last.tookMs / SHARE);
  return Math.max(BURST_MS, last.endedAt + gap - now);
}

/** What pacing needs of its surroundings. Browsers have it too. */
export interface PaceModules {
  readonly clock: { monotonic(): number; after(ms: number, fire: () => void): () => void };
  /** Resolves when somebody looks at the result. @default at once */
  readonly untilWatched?: () => Promise<void>;
  readonly signal: AbortSignal;
}

/** Runs one reading at a time, and one for a burst of requests. */
export class Pacer {
  /** Resolves to the time after which it is due again without a request. It does not reject. */
  readonly #read: () => Promise<number | undefined>;
  readonly #modules: PaceModules;
  #last: Reading | undefined;
  #isDue = false;
  #isBusy = false;
  #cancel: () => void = () => {};

  constructor(read: () => Promise<number | undefined>, modules: PaceModules) {
    this.#read = read;
    this.#modules = modules;
    modules.signal.addEventListener("abort", () => this.#cancel(), { once: true });
  }

  /** Asks for a reading that begins after this call. */
  request(): void {
    const { clock, signal } = this.#modules;
    this.#isDue = true;
    if (this.#isBusy || signal.aborted) return;
    this.#isBusy = true;
    this.#cancel();
    this.#cancel = clock.after(waitMs(clock.monotonic(), this.#last), () => void this.#run());
  }

  async #run(): Promise<void> {
    const { clock, untilWatched, signal } = this.#modules;
    await untilWatched?.();
    const startedAt = clock.monotonic();
    this.#isDue = false;
    const againMs = await this.#read();
    const endedAt = clock.monotonic();
    this.#last = { endedAt, tookMs: endedAt - startedAt };
    this.#isBusy = false;
    if (this.#isDue) this.request();
    else if (againMs !== undefined && !signal.aborted)
      this.#cancel = clock.after(againMs, () => this.request());
  }
}
