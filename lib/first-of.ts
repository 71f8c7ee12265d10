/** The first `count` of `items`. The others are not read. */
export function firstOf<T>(items: Iterable<T>, count: number): T[] {
  const first: T[] = [];
  if (count > 0) for (const item of items) if (first.push(item) >= count) break;
  return first;
}
