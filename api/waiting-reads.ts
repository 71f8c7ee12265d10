import { tooBusy } from "./request-error.ts";

/** Far more than clients send at once, because Docker's clients do not repeat a refused request. */
const READS_MAX = 1_000;

/** Counts the reads that have no reply yet. Each person has a limit, so that one who sends too many locks out nobody else. */
export class WaitingReads {
  readonly #byPerson = new Map<string, number>();

  /**
   * Counts a read until the result is disposed.
   * @throws RequestError 429
   */
  add(name: string): Disposable {
    const count = this.#byPerson.get(name) ?? 0;
    if (count >= READS_MAX)
      throw tooBusy(`this node is busy with ${count} other requests of yours`);
    this.#byPerson.set(name, count + 1);
    return {
      [Symbol.dispose]: () => {
        const left = (this.#byPerson.get(name) ?? 0) - 1;
        if (left > 0) this.#byPerson.set(name, left);
        else this.#byPerson.delete(name);
      },
    };
  }
}
