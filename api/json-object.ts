import { messageOf } from "../lib/errors.ts";
import { int64Of, uint64Of } from "../lib/int64.ts";
import { isTree, type Tree } from "../lib/json-tree.ts";
import { badRequest } from "./request-error.ts";

/** Whether a key of a request means the field `name`. */
export function isNamed(key: string, name: string): boolean {
  return key.length === name.length && (key === name || key.toLowerCase() === name.toLowerCase());
}

/**
 * A JSON object of a request, with the rules of Go's decoder: keys are case-insensitive, `null` means absent,
 * unknown keys are ignored, and a wrong type is refused (400).
 */
export class JsonObject {
  readonly #keys: readonly string[];
  readonly #path: string;
  /** The value as it was sent. */
  readonly raw: object;
  /** The original text, in which numbers keep their full precision; empty for a nested object. */
  readonly source: string;

  constructor(value: object, path = "", source = "") {
    this.#path = path;
    this.raw = value;
    this.source = source;
    this.#keys = Object.keys(value);
  }

  /** Parses a request body; an empty one is an empty object. Throws 400. */
  static parse(text: string): JsonObject {
    if (text.trim() === "") return new JsonObject({});
    let value: unknown;
    try {
      value = JSON.parse(text);
    } catch (error) {
      throw badRequest(`invalid JSON: ${messageOf(error)}`);
    }
    if (value === null) return new JsonObject({});
    if (!isTree(value)) throw badRequest("invalid JSON: the body must be an object");
    return new JsonObject(value, "", text);
  }

  has(key: string): boolean {
    return this.#get(key) !== undefined;
  }

  /** "" when absent. */
  text(key: string): string {
    const value = this.#get(key) ?? "";
    if (typeof value !== "string") this.#fail(key, "a string");
    return value;
  }

  flag(key: string): boolean | undefined {
    const value = this.#get(key);
    if (value !== undefined && typeof value !== "boolean") this.#fail(key, "true or false");
    return value;
  }

  /** Any finite number; 0 when absent. */
  number(key: string): number {
    const value = this.#get(key) ?? 0;
    if (typeof value !== "number") this.#fail(key, "a number");
    return value;
  }

  /** A signed 64-bit integer; undefined when absent. */
  integerOf(key: string): number | undefined {
    const value = this.#get(key);
    if (value === undefined) return undefined;
    return int64Of(value) ?? this.#fail(key, "a 64-bit integer");
  }

  /** 0 when absent. */
  integer(key: string): number {
    return this.integerOf(key) ?? 0;
  }

  /** An unsigned 64-bit integer; undefined when absent. */
  unsignedOf(key: string): number | undefined {
    const value = this.#get(key);
    if (value === undefined) return undefined;
    return uint64Of(value) ?? this.#fail(key, "an unsigned 64-bit integer");
  }

  /** 0 when absent. */
  unsigned(key: string): number {
    return this.unsignedOf(key) ?? 0;
  }

  /** Strings; empty when absent. A `null` element is an empty string. */
  texts(key: string): readonly string[] {
    return this.#list(key).map((value) => {
      if (value !== null && typeof value !== "string") this.#fail(key, "a list of strings");
      return value ?? "";
    });
  }

  /** Lists of strings; empty when absent. */
  lists(key: string): readonly (readonly string[])[] {
    return this.#list(key).map((value) => {
      if (!Array.isArray(value) || !value.every((word) => typeof word === "string"))
        this.#fail(key, "a list of lists of strings");
      return value;
    });
  }

  /** Objects; empty when absent. A `null` element is an empty object. */
  list(key: string): readonly JsonObject[] {
    return this.#list(key).map((value, index) => this.#child(value ?? {}, `${key}[${index}]`));
  }

  object(key: string): JsonObject | undefined {
    const value = this.#get(key);
    return value === undefined ? undefined : this.#child(value, key);
  }

  /** String to string; keys keep their case. Empty when absent. */
  map(key: string): Readonly<Record<string, string>> {
    const value = this.#get(key) ?? {};
    if (!isTree(value)) this.#fail(key, "an object of strings");
    // Copying thousands of keys is slow, and only a `null` makes it necessary.
    if (Object.keys(value).every((name) => typeof value[name] === "string"))
      return value as Readonly<Record<string, string>>;
    const entries = Object.entries(value).map(([name, text]): [string, string] => {
      if (text !== null && typeof text !== "string") this.#fail(key, "an object of strings");
      return [name, text ?? ""];
    });
    return Object.fromEntries(entries);
  }

  /** Standard base64; empty when absent. */
  bytes(key: string): Uint8Array {
    const text = this.text(key).replace(/[\r\n]/g, "");
    const bad = firstIllegalBase64(text);
    if (bad >= 0) throw badRequest(`illegal base64 data at input byte ${bad}`);
    return Buffer.from(text, "base64");
  }

  /**
   * The last matching key that is not `null` wins. Readers ask for a fixed number of keys, and a list can have thousands
   * of small objects, so searching costs less than an index for each.
   */
  #get(key: string): unknown {
    let found: unknown;
    for (const given of this.#keys)
      if (isNamed(given, key)) found = (this.raw as Tree)[given] ?? found;
    return found;
  }

  #list(key: string): readonly unknown[] {
    const value = this.#get(key) ?? [];
    if (!Array.isArray(value)) this.#fail(key, "a list");
    return value;
  }

  #child(value: unknown, key: string): JsonObject {
    if (!isTree(value)) this.#fail(key, "an object");
    return new JsonObject(value, this.#name(key));
  }

  #name(key: string): string {
    return this.#path ? `${this.#path}.${key}` : key;
  }

  #fail(key: string, wanted: string): never {
    throw badRequest(`invalid JSON: ${this.#name(key)} must be ${wanted}`, {
      reason: "wrong-type",
      field: this.#name(key),
    });
  }
}

/**
 * The position where Go's strict decoder fails: the first invalid byte, or the start of an incomplete last group of
 * four; -1 when the text is valid.
 */
function firstIllegalBase64(text: string): number {
  const body = /^[A-Za-z0-9+/]*/.exec(text)?.[0].length ?? 0;
  const padding = text.slice(body);
  const wanted = ["", "", "==", "="][body % 4];
  if (body % 4 !== 1 && padding === wanted) return -1;
  return padding === "" ? body - (body % 4) : body;
}
