import { splitPair } from "../../lib/split-pair.ts";

/**
 * Splits a flag's value at commas into `key=value` pairs. As in a CSV record, `"quoted"` parts stay whole. A bare
 * word is a key without a value. Keys are converted to lower case.
 */
export function parseFields(text: string): readonly (readonly [string, string | undefined])[] {
  return splitCsv(text).map((field) => {
    const at = field.indexOf("=");
    return at < 0
      ? ([field.toLowerCase(), undefined] as const)
      : ([field.slice(0, at).toLowerCase(), field.slice(at + 1)] as const);
  });
}

function splitCsv(text: string): readonly string[] {
  const fields: string[] = [];
  const pattern = /(?:"((?:[^"]|"")*)"|([^,]*))(,|$)/gy;
  for (const match of text.matchAll(pattern)) {
    fields.push(match[1] === undefined ? (match[2] ?? "") : match[1].replaceAll('""', '"'));
    if (match[3] === "") return fields;
  }
  throw new Error("a quote is not closed");
}

/** Returns the value of `key=value`. Throws when it is missing. */
export function needValue(key: string, value: string | undefined): string {
  if (value === undefined) throw new Error(`field '${key}' must be a key=value pair`);
  return value;
}

/** Parses a boolean field. A key without a value means true. */
export function fieldFlag(key: string, value: string | undefined): boolean {
  if (value === undefined || /^(1|t|true)$/i.test(value)) return true;
  if (/^(0|f|false)$/i.test(value)) return false;
  throw new Error(`invalid value for ${key}: ${value}`);
}

/** Converts `key=value` items to a map. An item without `=` has an empty value. */
export function toMap(items: readonly string[]): Record<string, string> {
  return Object.fromEntries(items.map(splitPair));
}

/** Keeps the last item of each `key`, in the order of those last items, as docker merges `--env`. */
export function lastOfEachKey(items: readonly string[]): readonly string[] {
  const last = new Map<string, string>();
  for (const item of items) {
    const [key] = splitPair(item);
    last.delete(key);
    last.set(key, item);
  }
  return [...last.values()];
}
