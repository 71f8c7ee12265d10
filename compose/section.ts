import { messageOf, type ErrorReason } from "../lib/errors.ts";
import { nearest } from "../lib/nearest.ts";
import { parseBytes, parseDuration } from "../lib/units.ts";
import { listOf, type Mapping, type Scalar, type Value } from "./document.ts";
import type { Place, Problems } from "./problems.ts";

/** Formats a number as Docker's tools do when a text is expected. */
function numberText(value: number, text: string): string {
  // JavaScript cannot represent larger integers exactly; Go can.
  return Number.isSafeInteger(value) || !Number.isInteger(value) ? String(value) : text;
}

/** Compose also knows days and weeks. */
function inHours(duration: string): string {
  return duration.replaceAll(
    /(?<![\d.])(\d+(?:\.\d+)?)([dw])/g,
    (_, amount: string, unit: string) => `${Number(amount) * (unit === "d" ? 24 : 168)}h`,
  );
}

type Reports = Pick<Problems, "error" | "warn" | "isFull">;

const YES = /^(?:true|yes|on|y)$/i;
const NO = /^(?:false|no|off|n)$/i;

/**
 * A mapping of a Compose file, read field by field. Invalid values are reported with their position and read as unset.
 * An empty field (`key:`) is unset, too.
 */
export class Section {
  /** The path of the mapping, for messages: `services.web.deploy`. */
  readonly path: string;
  readonly mapping: Mapping;
  readonly #problems: Reports;
  #known = new Set<string>();

  constructor(mapping: Mapping, path: string, problems: Reports) {
    this.mapping = mapping;
    this.path = path;
    this.#problems = problems;
  }

  get at(): Place {
    return this.mapping.at;
  }

  /** The value of a field; undefined when it is unset. */
  value(key: string): Value | undefined {
    this.#known.add(key);
    const value = this.mapping.entries.get(key)?.value;
    return value?.kind === "scalar" && value.value === null ? undefined : value;
  }

  /** The position of a field's key. */
  place(key: string): Place {
    return this.mapping.entries.get(key)?.at ?? this.at;
  }

  /** Reports an error in a field. */
  error(key: string, message: string, reason?: ErrorReason): void {
    this.#problems.error(
      this.place(key),
      `${this.#name(key)}: ${message}`,
      reason,
      this.#name(key),
    );
  }

  warn(key: string, message: string, reason?: ErrorReason): void {
    this.#problems.warn(this.place(key), `${this.#name(key)}: ${message}`, reason, this.#name(key));
  }

  text(key: string): string | undefined {
    const scalar = this.#scalar(key);
    return scalar && this.textOf(scalar, key);
  }

  /** A scalar as the text that Docker's tools read: a number without quotes is formatted as a number. */
  textOf({ value, text, at }: Scalar, key: string): string {
    if (value === null) return "";
    if (typeof value !== "number") return String(value);
    const printed = numberText(value, text);
    if (printed !== text)
      this.#problems.warn(
        at,
        `${this.#name(key)}: ${text} is a number and reads as ${printed}, as with Docker; put it in quotes to keep it`,
        "wrong-type",
        this.#name(key),
      );
    return printed;
  }

  /** One of `words`, in upper or lower case. */
  word<T extends string>(key: string, words: readonly T[]): T | undefined {
    const text = this.text(key);
    const word = words.find((one) => one === text?.toLowerCase());
    if (text !== undefined && word === undefined)
      this.error(key, `"${text}" is not valid: use ${words.join(", ")}`, "invalid-value");
    return word;
  }

  flag(key: string): boolean | undefined {
    const scalar = this.#scalar(key);
    if (!scalar) return undefined;
    if (YES.test(scalar.text)) return true;
    if (NO.test(scalar.text)) return false;
    this.error(key, `"${scalar.text}" is neither true nor false`, "invalid-value");
    return undefined;
  }

  /** A non-negative integer. */
  count(key: string): number | undefined {
    const value = this.number(key);
    if (value === undefined || (Number.isSafeInteger(value) && value >= 0)) return value;
    this.error(key, `${value} is not a whole number of 0 or more`, "invalid-value");
    return undefined;
  }

  number(key: string): number | undefined {
    const scalar = this.#scalar(key);
    if (!scalar) return undefined;
    const value =
      typeof scalar.value === "number" ? scalar.value : Number(scalar.text.trim() || NaN);
    if (!Number.isNaN(value)) return value;
    this.error(key, `"${scalar.text}" is not a number`, "invalid-value");
    return undefined;
  }

  /** Nanoseconds. */
  duration(key: string): number | undefined {
    return this.parsed(key, (text) => parseDuration(inHours(text)));
  }

  bytes(key: string): number | undefined {
    return this.parsed(key, (text) => parseBytes(text.replace(/^\./, "0.")));
  }

  /** The parsed value; an error of `parse` is reported as a problem. */
  parsed<T>(key: string, parse: (text: string) => T): T | undefined {
    const scalar = this.#scalar(key);
    if (!scalar) return undefined;
    try {
      return parse(scalar.text);
    } catch (error) {
      this.error(key, messageOf(error));
      return undefined;
    }
  }

  section(key: string): Section | undefined {
    const value = this.value(key);
    if (!value) return undefined;
    if (value.kind === "mapping") return new Section(value, this.#name(key), this.#problems);
    this.error(key, "fields are expected here, one per line", "wrong-type");
    return undefined;
  }

  /** The fields of a mapping whose keys the user chooses; one without a value is an empty section. */
  sections(key: string): ReadonlyMap<string, Section> {
    const parent = this.section(key);
    const found = new Map<string, Section>();
    for (const [name, { at, value }] of parent?.mapping.entries ?? []) {
      const isEmpty = value.kind === "scalar" && value.value === null;
      const mapping: Value = isEmpty ? { kind: "mapping", entries: new Map(), at } : value;
      if (mapping.kind === "mapping")
        found.set(name, new Section(mapping, `${this.#name(key)}.${name}`, this.#problems));
      else parent?.error(name, "fields are expected here, one per line", "wrong-type");
    }
    return found;
  }

  list(key: string): readonly Value[] {
    const value = this.value(key);
    if (!value) return [];
    if (value.kind === "list") return value.items;
    this.error(key, "a list is expected here", "wrong-type");
    return [];
  }

  /** A list of mappings. */
  items(key: string): readonly Section[] {
    return this.list(key).flatMap((item) => {
      if (item.kind === "mapping") return [new Section(item, this.#name(key), this.#problems)];
      this.error(key, "each entry must have fields", "wrong-type");
      return [];
    });
  }

  /** A list of strings, or one string. */
  texts(key: string): readonly string[] {
    return listOf(this.value(key)).flatMap((item) => {
      if (item.kind === "scalar") return [this.textOf(item, key)];
      this.error(key, "a list of texts is expected here", "wrong-type");
      return [];
    });
  }

  /** A list of names, or the keys of a mapping. */
  names(key: string): readonly string[] {
    const value = this.value(key);
    return value?.kind === "mapping" ? [...value.entries.keys()] : this.texts(key);
  }

  /** `KEY=value` entries, or a mapping; null for a key without a value. */
  pairs(key: string, separator = "="): ReadonlyMap<string, string | null> {
    const pairs = new Map<string, string | null>();
    const value = this.value(key);
    if (!value) return pairs;
    if (value.kind === "mapping") {
      for (const [name, { value: item }] of value.entries)
        if (item.kind === "scalar")
          pairs.set(name, item.value === null ? null : this.textOf(item, `${key}.${name}`));
        else this.error(key, `the value of ${name} must be a text`, "wrong-type");
      return pairs;
    }
    if (value.kind === "scalar")
      this.error(
        key,
        `a list of KEY${separator}VALUE is expected here, or fields, one per line`,
        "wrong-type",
      );
    else
      for (const text of this.texts(key)) {
        const at = text.indexOf(separator);
        if (at < 0) pairs.set(text, null);
        else pairs.set(text.slice(0, at), text.slice(at + separator.length));
      }
    return pairs;
  }

  /** Like {@link pairs}, but a key without a value gets an empty one. */
  labels(key: string): Readonly<Record<string, string>> {
    return Object.fromEntries([...this.pairs(key)].map(([name, value]) => [name, value ?? ""]));
  }

  /** The same mapping, but an invalid value only causes a warning that it has no effect. */
  tolerant(): Section {
    const problems = this.#problems;
    const section = new Section(this.mapping, this.path, {
      error: (at, message, ...cause) => problems.warn(at, `${message}; it has no effect`, ...cause),
      warn: (...given) => problems.warn(...given),
      isFull: problems.isFull,
    });
    section.#known = this.#known;
    return section;
  }

  /** The same mapping, but an empty text, as `${X:-}` gives it, is unset. */
  withoutEmpty(): Section {
    const filled = [...this.mapping.entries].filter(
      ([, { value }]) => value.kind !== "scalar" || value.text !== "",
    );
    const section = new Section(
      { ...this.mapping, entries: new Map(filled) },
      this.path,
      this.#problems,
    );
    section.#known = this.#known;
    return section;
  }

  /** Warns of fields that have no effect in a swarm. None of them may take rights away: see {@link refuse}. */
  ignore(reasons: Readonly<Record<string, string>>): void {
    for (const [key, reason] of Object.entries(reasons)) {
      if (this.value(key) !== undefined) this.warn(key, reason, "no-effect");
    }
  }

  /** Refuses a setting that takes rights away and cannot be honoured. A warning would leave the tasks with those rights. */
  refuse(key: string, advice: string, value?: string): void {
    const what = value === undefined ? "it" : `"${value}"`;
    this.error(key, `a swarm cannot enforce ${what}: ${advice}`, "not-supported");
  }

  /** Refuses all fields that have not been read. */
  finish(): void {
    for (const key of this.mapping.entries.keys()) {
      if (this.#problems.isFull) return;
      if (this.#known.has(key) || key.startsWith("x-")) continue;
      const meant = nearest(key, this.#known);
      this.error(
        key,
        `unknown field${meant === undefined ? "" : `; did you mean ${meant}?`}`,
        "unknown-field",
      );
    }
  }

  #scalar(key: string): Scalar | undefined {
    const value = this.value(key);
    if (!value || value.kind === "scalar") return value as Scalar | undefined;
    this.error(key, "a single value is expected here, not a list or fields", "wrong-type");
    return undefined;
  }

  #name(key: string): string {
    return this.path === "" ? key : `${this.path}.${key}`;
  }
}
