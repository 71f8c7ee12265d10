import { SPLIT_ADVICE } from "../contract/api/stack-record-types.ts";
import { refusalAt, type Place } from "./problems.ts";

/**
 * Limit on what the files of one stack may expand to. Aliases, `extends`, `include`, `env_file`, port ranges and volume
 * references repeat content, so a few lines can expand to billions of values.
 */
export const VALUES_MAX = 500_000;
export const CHARS_MAX = 32 << 20;
/** Number of fields that a merge copies unchanged for the cost of one value. */
const KEPT_FIELDS_PER_VALUE = 10;

export interface Size {
  readonly values: number;
  readonly chars: number;
}

/**
 * Counts the work of reading one stack, and so bounds its time and memory. Each method that counts throws a
 * `ProblemsError` at the given place when a limit is exceeded.
 */
export class Budget {
  #values = 0;
  #chars = 0;

  get spent(): Size {
    return { values: this.#values, chars: this.#chars };
  }

  spend(values: number, chars: number, at: Place): void {
    this.#values += values;
    this.#chars += chars;
    if (this.#values <= VALUES_MAX && this.#chars <= CHARS_MAX) return;
    const limit = this.#values > VALUES_MAX ? `${VALUES_MAX} values` : `${CHARS_MAX >> 20} MiB`;
    throw refusalAt(
      at,
      `the files expand to more than ${limit}, counting each use of an alias, an extended service, ` +
        `an env_file and a port in a range: repeat less, or ${SPLIT_ADVICE}`,
    );
  }

  /** Counts the fields of a mapping that is copied. */
  spendOnFields(count: number, at: Place): void {
    this.spend(count / KEPT_FIELDS_PER_VALUE, 0, at);
  }

  /** Counts one more use of a JSON value, and returns it. */
  spendOnJson<T>(json: T, at: Place): T {
    this.spend(1, typeof json === "string" ? json.length : 0, at);
    if (typeof json === "object" && json !== null)
      for (const [key, value] of Object.entries(json)) {
        this.spend(0, key.length, at);
        this.spendOnJson(value, at);
      }
    return json;
  }
}
