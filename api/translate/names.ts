import { badRequest } from "../request-error.ts";

/** Maps between the words of Docker's JSON and the values of one of our enums. */
export class Names<T extends number> {
  readonly #values: ReadonlyMap<string, T>;
  readonly #words: ReadonlyMap<T, string>;
  readonly #refusal: (word: string) => string;

  /** `what` names the field in an error, as in Docker's `invalid Role: "king"`, unless `refusal` formats the error. */
  constructor(
    what: string,
    words: Readonly<Record<string, T>>,
    refusal = (word: string): string => `invalid ${what}: "${word}"`,
  ) {
    this.#refusal = refusal;
    this.#values = new Map(Object.entries(words));
    this.#words = new Map(Object.entries(words).map(([word, value]) => [value, word]));
  }

  /** Undefined for an unknown word. */
  value(word: string): T | undefined {
    return this.#values.get(word);
  }

  /** Returns `fallback` for an empty word. Throws 400 for an unknown one. */
  parse(word: string, fallback: T): T {
    const value = word === "" ? fallback : this.#values.get(word);
    if (value === undefined) throw badRequest(this.#refusal(word));
    return value;
  }

  word(value: T): string {
    return this.#words.get(value) ?? "";
  }
}
