/** How often each event has happened. */
export class Tally {
  readonly #counts = new Map<string, number>();

  add(what: string): void {
    this.#counts.set(what, (this.#counts.get(what) ?? 0) + 1);
  }

  /** The events in `least` that happened less often than required, with their counts. */
  rarerThan(least: readonly (readonly [string, number])[]): readonly string[] {
    return least.flatMap(([what, count]) => {
      const found = this.#counts.get(what) ?? 0;
      return found < count ? [`${what}: ${found} instead of ${count}`] : [];
    });
  }

  toString(): string {
    return [...this.#counts]
      .map(([what, count]) => `${what} ${count}`)
      .toSorted()
      .join(", ");
  }
}
