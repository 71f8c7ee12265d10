import { templateError } from "./error.ts";

/** Whether Go's templates take `value` as true: it is not zero, empty or nil. */
export function isTruthy(value: unknown): boolean {
  if (Array.isArray(value)) return value.length > 0;
  if (typeof value === "object" && value !== null) return Object.keys(value).length > 0;
  return Boolean(value);
}

/** Prints a JSON value the way Go's `%v` prints its counterpart: `map[a:b]`, `[1 2]`, `<nil>`. */
export function formatValue(value: unknown): string {
  if (value === undefined) return "<no value>";
  if (value === null) return "<nil>";
  if (Array.isArray(value)) return `[${value.map(formatValue).join(" ")}]`;
  if (typeof value === "object") {
    const entries = entriesOf(value).map(([key, item]) => `${String(key)}:${formatValue(item)}`);
    return `map[${entries.join(" ")}]`;
  }
  return String(value as string | number | boolean);
}

/** The text of a string, number or boolean. Throws `invalid` for anything else. */
export function scalarText(value: unknown): string {
  if (value !== undefined && typeof value !== "object") return formatValue(value);
  throw templateError(`${formatValue(value)} is not a single value`);
}

/** The items of a list by index, or of a map in the order of its keys, as in Go. */
export function entriesOf(value: object): readonly (readonly [unknown, unknown])[] {
  if (Array.isArray(value)) return value.map((item: unknown, index) => [index, item] as const);
  return Object.entries(value).toSorted(([a], [b]) => (a < b ? -1 : 1));
}

/** One level of a map or list; undefined when it has no such key. Throws `invalid` for a scalar. */
export function readField(value: unknown, key: unknown): unknown {
  if (value === null || value === undefined) return undefined;
  if (typeof value !== "object")
    throw templateError(`can't read field ${formatValue(key)} of ${formatValue(value)}`);
  const name = formatValue(key);
  // Properties that every JavaScript object inherits are not fields.
  const isInherited =
    name in (Array.isArray(value) ? Array : Object).prototype && !Object.hasOwn(value, name);
  return isInherited ? undefined : (value as Record<string, unknown>)[name];
}
