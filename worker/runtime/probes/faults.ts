/** The probes that the node could not run the last time. Their tasks keep a probe state that may be outdated. */
export class ProbeFaults {
  readonly #details = new Map<object, string>();
  readonly #listeners = new Set<() => void>();

  /** The oldest fault; empty if there is none. */
  get detail(): string {
    const [detail = ""] = this.#details.values();
    return detail;
  }

  /** An empty `detail` means that `probe` has run, or is no longer needed. */
  set(probe: object, detail: string): void {
    const before = this.detail;
    if (detail === "") this.#details.delete(probe);
    else this.#details.set(probe, detail);
    if (this.detail !== before) for (const listener of this.#listeners) listener();
  }

  /** Calls `listener` when {@link detail} has changed; returns the unsubscriber. */
  onChange(listener: () => void): () => void {
    this.#listeners.add(listener);
    return () => this.#listeners.delete(listener);
  }
}
