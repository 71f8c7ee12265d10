/**
 * The largest signed 64-bit integer that is also a JavaScript number. Beyond 2^53 only every second, fourth …
 * integer can be represented: durations in whole seconds stay exact, other values change by less than a part in
 * 10^15.
 */
export const INT64_MAX = 2 ** 63 - 1024;

/**
 * `value` as a signed 64-bit integer; undefined if it is not one. JSON's 2^63-1 is parsed as 2^63, which does not
 * fit in 64 bits, so values are clamped to {@link INT64_MAX} at both ends.
 */
export function int64Of(value: unknown): number | undefined {
  if (typeof value !== "number" || !Number.isInteger(value) || Math.abs(value) > 2 ** 63)
    return undefined;
  return Math.max(Math.min(value, INT64_MAX), -INT64_MAX);
}

/** `value` as an unsigned 64-bit integer; undefined if it is not one. Large values are clamped to {@link INT64_MAX}. */
export function uint64Of(value: unknown): number | undefined {
  if (typeof value !== "number" || !Number.isInteger(value) || value < 0 || value > 2 ** 64)
    return undefined;
  return Math.min(value, INT64_MAX);
}
