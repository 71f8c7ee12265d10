import { entriesOf } from "../api/host-access.ts";
import { invalid } from "../../lib/errors.ts";
import { formatDuration, parseDuration } from "../../lib/units.ts";

/** Converts between the text of a label and the value of its protobuf field. */
export interface ValueType<T = unknown> {
  /** Selects the kind of flag. A list holds the valid words. */
  readonly kind: "string" | "list" | "bool" | "uint" | "duration" | "grace" | readonly string[];
  /** The value sets some fields of a message, and leaves the others. */
  readonly isPartial?: true;
  /** `text` is never empty. Throws `invalid`. */
  parse(text: string): T;
  /** Never called for a protobuf default (0, false, "", null): those have no label. */
  format(value: NonNullable<T>): string;
}

/** Throws `invalid`. */
export function refuse(message: string): never {
  throw invalid(message);
}

export const TEXT: ValueType<string> = { kind: "string", parse: String, format: String };

export const LIST: ValueType<readonly string[]> = {
  kind: "list",
  parse: entriesOf,
  format: (entries) => entries.join(","),
};

export const BOOLEAN: ValueType<boolean> = {
  kind: "bool",
  parse: (text) =>
    /^(true|false)$/.test(text) ? text === "true" : refuse(`"${text}" is neither true nor false`),
  format: String,
};

/** An `OptionalBool`, where false differs from unset. */
export const OPTIONAL_BOOLEAN: ValueType<{ value: boolean }> = {
  kind: "bool",
  parse: (text) => ({ value: BOOLEAN.parse(text) }),
  format: ({ value }) => String(value),
};

/** Nanoseconds; zero means unset. */
export const DURATION: ValueType<number> = {
  kind: "duration",
  parse: parseDuration,
  format: formatDuration,
};

/** Nanoseconds in an `OptionalInt64`, where zero differs from unset. */
export const OPTIONAL_DURATION: ValueType<{ value: number }> = {
  kind: "duration",
  parse: (text) => ({ value: parseDuration(text) }),
  format: ({ value }) => formatDuration(value),
};

/** A day to a year. The lower limit catches `6m`, which is six minutes but would be meant as months. */
const MIN_AGE_NS = { min: 24 * 3_600e9, max: 8_760 * 3_600e9 };

/** The minimum age of off-site copies; zero = none. */
export const MIN_AGE: ValueType<{ value: number }> = {
  ...OPTIONAL_DURATION,
  parse(text) {
    const value = parseDuration(text);
    return value === 0 || (value >= MIN_AGE_NS.min && value <= MIN_AGE_NS.max)
      ? { value }
      : refuse(`"${text}" is neither 0 nor from 24h to 8760h`);
  },
};

/** A duration, or `never`. */
export const GRACE: ValueType<{ durationNs: number; forever: boolean }> = {
  kind: "grace",
  parse(text) {
    const forever = text === "never";
    return { durationNs: forever ? 0 : parseDuration(text), forever };
  },
  format: ({ durationNs, forever }) => (forever ? "never" : formatDuration(durationNs)),
};

/** An enum. The index of a word is its number; "" skips a number. */
export function choice(...words: readonly string[]): ValueType<number> {
  const kind = words.filter(Boolean);
  const parse = (text: string): number =>
    kind.includes(text) ? words.indexOf(text) : refuse(`"${text}": use one of ${kind.join(", ")}`);
  return { kind, parse, format: (value) => words[value] ?? "" };
}

/** A boolean that is true if the label is `word`. */
export function keyword(word: string): ValueType<boolean> {
  const parse = (text: string): boolean => text === word || refuse(`"${text}" is not ${word}`);
  return { kind: [word], parse, format: () => word };
}

/** A boolean with a word for each value. */
export function either(no: string, yes: string): ValueType<boolean> {
  const word = choice(no, yes);
  return { kind: word.kind, parse: (text) => word.parse(text) === 1, format: () => yes };
}

/** One of several booleans of a message. `fields` has their names, by the word that sets each. */
export function keywords(
  fields: Readonly<Record<string, string>>,
): ValueType<Record<string, unknown>> {
  const kind = Object.keys(fields);
  const word = choice(...kind);
  return {
    kind,
    isPartial: true,
    parse: (text) => ({ [Object.values(fields)[word.parse(text)] ?? ""]: true }),
    format: (message) => kind.find((one) => message[fields[one] ?? ""]) ?? "",
  };
}

const POLICY_WORDS = ["default", "wait", "start-empty"];

/** The swarm's volume policy, which takes two fields of its spec. Null for the default. */
export const VOLUME_POLICY: ValueType<{ volumePolicy: number; startsEmpty: boolean } | null> = {
  kind: POLICY_WORDS,
  isPartial: true,
  parse(text) {
    if (choice(...POLICY_WORDS).parse(text) === 0) return null;
    return { volumePolicy: text === "wait" ? 1 : 0, startsEmpty: text === "start-empty" };
  },
  format({ volumePolicy, startsEmpty }) {
    if (volumePolicy === 1) return "wait";
    return startsEmpty ? "start-empty" : "";
  },
};

/** An integer from `min` to `max`. */
export function count(min: number, max: number): ValueType<number> {
  const parse = (text: string): number =>
    /^\d+$/.test(text) && Number(text) >= min && Number(text) <= max
      ? Number(text)
      : refuse(`"${text}" is not a number from ${min} to ${max}`);
  return { kind: "uint", parse, format: String };
}

/** The affinities or, with `apart`, the anti-affinities. Both are stored in one list. */
export function affinities(apart: boolean): ValueType<{ serviceLabel: string; apart: boolean }[]> {
  return {
    kind: "list",
    parse: (text) => entriesOf(text).map((serviceLabel) => ({ serviceLabel, apart })),
    format: (all) => all.flatMap((one) => (one.apart === apart ? one.serviceLabel : [])).join(","),
  };
}

export const DEPENDENCY_CONDITION: ValueType<number> = choice("started", "healthy", "completed");

export const DEPENDENCIES: ValueType<{ serviceName: string; condition: number }[]> = {
  kind: "list",
  parse: (text) =>
    entriesOf(text).map((entry) => {
      const [serviceName = "", condition] = entry.split(":", 2);
      return { serviceName, condition: DEPENDENCY_CONDITION.parse(condition || "started") };
    }),
  format: (all) =>
    all
      .map(({ serviceName, condition }) =>
        condition ? `${serviceName}:${DEPENDENCY_CONDITION.format(condition)}` : serviceName,
      )
      .join(","),
};

/** Maximum number of entries of a JSON array in a label: sidecars, init steps or hooks. */
export const JSON_ENTRIES_MAX = 16;

/** Parses a JSON array of objects that have no other keys than `keys`. Throws `invalid`. */
export function jsonObjects(
  text: string,
  keys: readonly string[],
  entriesMax: number = JSON_ENTRIES_MAX,
): readonly Readonly<Record<string, unknown>>[] {
  let list: unknown;
  try {
    list = JSON.parse(text);
  } catch {
    // The parser's message quotes the text, which may have passwords.
    refuse("it is not valid JSON");
  }
  if (!Array.isArray(list) || !list.every((one) => one && typeof one === "object"))
    refuse("it must be a JSON array of objects");
  if (list.length > entriesMax) refuse(`it has more than ${entriesMax} entries`);
  const unknown = list.flatMap(Object.keys).find((key) => !keys.includes(key));
  if (unknown !== undefined) refuse(`unknown key "${unknown}": use ${keys.join(", ")}`);
  return list;
}
