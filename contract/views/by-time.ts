/**
 * Compares RFC 3339 times; the earlier one comes first. The server omits trailing zeros of the fractional seconds, and
 * sends more digits than a `Date` keeps.
 */
export function byTime(a: string, b: string): number {
  const order = Date.parse(a) - Date.parse(b);
  if (order !== 0) return order;
  const left = fractionOf(a);
  const right = fractionOf(b);
  return left === right ? 0 : left < right ? -1 : 1;
}

const fractionOf = (time: string): string => /\.(\d+)/.exec(time)?.[1] ?? "";
