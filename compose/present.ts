/** `{ [key]: value }`, or nothing when the value is unset. */
export function pick<K extends string, T>(key: K, value: T | undefined): Partial<Record<K, T>> {
  return (value === undefined ? {} : { [key]: value }) as Partial<Record<K, T>>;
}

/** {@link pick} for lists; an empty list counts as unset. */
export function filled<K extends string, T>(
  key: K,
  list: readonly T[],
): Partial<Record<K, readonly T[]>> {
  return pick(key, list.length > 0 ? list : undefined);
}
