/** The brake engages when at least this many nodes are silent together, and more than this share of all. */
export const BRAKE_NODES_MIN = 3;
const BRAKE_SHARE = 1 / 3;

/** How long it lets no node be declared down. */
export const BRAKE_HOLD_MS = 60_000;

/** After that, the time between two nodes that are. */
export const BRAKE_STEP_MS = 10_000;

/** How long it stays engaged when few nodes are still silent: they are probably about to return too. */
export const BRAKE_LINGER_MS = 15_000;

/** Nodes that are not down, and how many of them are silent. */
export interface Census {
  readonly nodes: number;
  readonly silent: number;
}

function isMany({ nodes, silent }: Census): boolean {
  return silent >= BRAKE_NODES_MIN && silent > nodes * BRAKE_SHARE;
}

/**
 * Slows the verdicts on nodes down when many are silent at once. The network or the leader is then more likely at fault
 * than all of them, and replacing their tasks would overload the rest. Pure; times are milliseconds.
 */
export class Brake {
  /** Undefined while it is released. */
  #engaged: { manyAtMs: number; opensAtMs: number } | undefined;

  get isEngaged(): boolean {
    return this.#engaged !== undefined;
  }

  /** Releases the brake if the silence has been over for long enough. */
  observe(census: Census, nowMs: number): void {
    if (!this.#engaged) return;
    if (isMany(census)) this.#engaged.manyAtMs = nowMs;
    else if (census.silent === 0 || nowMs - this.#engaged.manyAtMs >= BRAKE_LINGER_MS)
      this.release();
  }

  /** Whether one more node may be declared down now. */
  allows(census: Census, nowMs: number): boolean {
    if (!this.#engaged && !isMany(census)) return true;
    this.#engaged ??= { manyAtMs: nowMs, opensAtMs: nowMs + BRAKE_HOLD_MS };
    if (nowMs < this.#engaged.opensAtMs) return false;
    this.#engaged.opensAtMs = nowMs + BRAKE_STEP_MS;
    return true;
  }

  release(): void {
    this.#engaged = undefined;
  }
}
