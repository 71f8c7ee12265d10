/** Events within this interval are coalesced into one refresh. */
export const BURST_MS = 200;

const GAP_MIN_MS = 1_000;
/**
 * The longest pause between refreshes. A refresh can also be slow because it waits for a manager that is off or
 * starting, and its result is then soon outdated.
 */
const GAP_MAX_MS = 15_000;

/** Maximum share of time spent refreshing, so that a large or busy swarm is read less often. */
const SHARE = 0.1;

/** When the last refresh ended, and how long it took, in milliseconds of one clock. */
export interface Reading {
  readonly endedAt: number;
  readonly tookMs: number;
}

/** The delay before the next refresh, after an event at `now`. */
export function waitMs(
  now: number,
  last: Reading | undefined,
  gapMaxMs: number = GAP_MAX_MS,
): number {
  if (!last) return 0;
  const gap = Math.min(gapMaxMs, Math.max(GAP_MIN_MS, last.tookMs / SHARE));
  return Math.max(BURST_MS, last.endedAt + gap - now);
}

/** The pacer's dependencies, which are also available in browsers. */
export interface PaceModules {
  readonly clock: { monotonic(): number; after(ms: number, fire: () => void): () => void };
  /** Resolves when the result is visible. @default at once */
  readonly untilWatched?: () => Promise<void>;
  readonly signal: AbortSignal;
}

/** Runs one refresh at a time, and coalesces bursts of requests. */
export class Pacer {
  /** Resolves to the delay until the next periodic refresh. Never rejects. */
  readonly #read: () => Promise<number | undefined>;
  readonly #modules: PaceModules;
  readonly #gapMaxMs: number;
  #last: Reading | undefined;
  #isDue = false;
  #isBusy = false;
  #hasFailed = false;
  #cancel: () => void = () => {};

  constructor(
    read: () => Promise<number | undefined>,
    modules: PaceModules,
    gapMaxMs: number = GAP_MAX_MS,
  ) {
    this.#gapMaxMs = gapMaxMs;
    this.#read = read;
    this.#modules = modules;
    modules.signal.addEventListener("abort", () => this.#cancel(), { once: true });
  }

  /** Says that the running refresh has failed. Its duration was a timeout, and is no measure of the swarm's load. */
  noteFailure(): void {
    this.#hasFailed = true;
  }

  request(): void {
    const { clock, signal } = this.#modules;
    this.#isDue = true;
    if (this.#isBusy || signal.aborted) return;
    this.#isBusy = true;
    this.#cancel();
    this.#cancel = clock.after(
      waitMs(clock.monotonic(), this.#last, this.#gapMaxMs),
      () => void this.#run(),
    );
  }

  async #run(): Promise<void> {
    const { clock, untilWatched, signal } = this.#modules;
    await untilWatched?.();
    const startedAt = clock.monotonic();
    this.#isDue = this.#hasFailed = false;
    const againMs = await this.#read();
    const endedAt = clock.monotonic();
    this.#last = { endedAt, tookMs: this.#hasFailed ? 0 : endedAt - startedAt };
    this.#isBusy = false;
    if (this.#isDue) this.request();
    else if (againMs !== undefined && !signal.aborted)
      this.#cancel = clock.after(againMs, () => this.request());
  }
}
