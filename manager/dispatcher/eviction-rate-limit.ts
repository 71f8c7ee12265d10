import {
  EVICTION_DELAY_MS,
  EVICTION_INTERVAL_MS,
  isMassFailure,
} from "../../contract/eviction-rate-limit.ts";

/** How long the eviction rate limit stays engaged when few nodes are still silent: they are probably about to return too. */
export const RATE_LIMIT_LINGER_MS = 15_000;

/** Nodes that are not down, and how many of them are silent. */
export interface Census {
  readonly nodes: number;
  readonly silent: number;
}

/**
 * Limits the rate of marking nodes down when many are silent at once. The network or the leader is then the likelier fault,
 * and replacing all their tasks would overload the other nodes. Pure; times are milliseconds.
 */
export class EvictionRateLimit {
  /** Undefined while the limit is not in force. */
  #engaged: { manyAtMs: number; opensAtMs: number } | undefined;

  get isEngaged(): boolean {
    return this.#engaged !== undefined;
  }

  /** Lifts the eviction rate limit if the silence has been over for long enough. */
  observe(census: Census, nowMs: number): void {
    if (!this.#engaged) return;
    if (isMassFailure(census.silent, census.nodes)) this.#engaged.manyAtMs = nowMs;
    else if (census.silent === 0 || nowMs - this.#engaged.manyAtMs >= RATE_LIMIT_LINGER_MS)
      this.release();
  }

  /** Whether one more node may be declared down now. */
  allows(census: Census, nowMs: number): boolean {
    if (!this.#engaged && !isMassFailure(census.silent, census.nodes)) return true;
    this.#engaged ??= { manyAtMs: nowMs, opensAtMs: nowMs + EVICTION_DELAY_MS };
    if (nowMs < this.#engaged.opensAtMs) return false;
    this.#engaged.opensAtMs = nowMs + EVICTION_INTERVAL_MS;
    return true;
  }

  release(): void {
    this.#engaged = undefined;
  }
}
