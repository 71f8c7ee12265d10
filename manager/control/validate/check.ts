import { invalid } from "../../../lib/errors.ts";

/** Refuses a number that is not in `values`, an enum of the wire format. */
export function checkEnum(
  value: number,
  values: Readonly<Record<string, number>>,
  what: string,
): void {
  if (!Object.values(values).includes(value)) throw invalid(`invalid ${what}: ${value}`);
}

/** The first two items with the same key, if any. */
export function duplicate<T>(
  items: readonly T[],
  keyOf: (item: T) => string | number,
): readonly [T, T] | undefined {
  const seen = new Map<string | number, T>();
  for (const item of items) {
    const key = keyOf(item);
    const other = seen.get(key);
    if (other !== undefined) return [other, item];
    seen.set(key, item);
  }
  return undefined;
}
