/** How long early failures of a service version count against a node, in milliseconds. */
export const FAILURE_WINDOW_MS = 5 * 60_000;

/** With this many failures within the window, a node is only chosen after all others. */
export const FAILURES_MAX = 5;

/** Times of the recent failures on one node, by group. */
export class FailureMemory {
  readonly #failures = new Map<string, number[]>();

  /** Records a failed task of the group, as `weight` failures. */
  note(group: string, nowMs: number, weight: number = 1): void {
    const recent = this.#failures.get(group)?.filter((at) => nowMs - at < FAILURE_WINDOW_MS) ?? [];
    for (let n = 0; n < weight; n++) recent.push(nowMs);
    this.#failures.set(group, recent);
  }

  /** The number of recent failures of the group if it reaches {@link FAILURES_MAX}, else 0. */
  of(group: string, nowMs: number): number {
    if (this.#failures.size === 0) return 0;
    const known = this.#failures.get(group);
    if (!known) return 0;
    const recent = known.filter((at) => nowMs - at < FAILURE_WINDOW_MS);
    if (recent.length === 0) this.#failures.delete(group);
    return recent.length >= FAILURES_MAX ? recent.length : 0;
  }
}
