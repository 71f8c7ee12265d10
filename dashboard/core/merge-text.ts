/** The parts of a three-way merge that need no parser. */

/** Begins lines that both sides of a merge have changed. */
export const CONFLICT_START = "<<<<<<< your draft";

export type Lines = readonly string[];

export const splitLines = (text: string): string[] => text.split(/\r?\n/);

export const isSame = (a: Lines, b: Lines): boolean =>
  a.length === b.length && a.every((line, at) => line === b[at]);

/** The lines of the side that has changed them; undefined if both have, in different ways. */
export function changedSide(base: Lines, mine: Lines, theirs: Lines): Lines | undefined {
  if (isSame(base, mine)) return theirs;
  return isSame(base, theirs) || isSame(mine, theirs) ? mine : undefined;
}

/** Both versions, with the lines in which they differ between Git's markers. */
export function conflict(mine: Lines, theirs: Lines): Lines {
  const most = Math.min(mine.length, theirs.length);
  let [before, after] = [0, 0];
  while (before < most && mine[before] === theirs[before]) before++;
  while (before + after < most && mine.at(-1 - after) === theirs.at(-1 - after)) after++;
  return [
    ...mine.slice(0, before),
    CONFLICT_START,
    ...mine.slice(before, mine.length - after),
    "=======",
    ...theirs.slice(before, theirs.length - after),
    ">>>>>>> deployed",
    ...mine.slice(mine.length - after),
  ];
}

/** The names of both sides, in the order of the side that has moved some. A name that this side lacks follows its predecessor. */
export function mergeOrder(base: Lines, mine: Lines, theirs: Lines): Lines {
  const within = (names: Lines, others: Lines): Lines =>
    names.filter((name) => others.includes(name));
  const isMoved = !isSame(within(mine, base), within(base, mine));
  const [leading, other] = isMoved ? [mine, theirs] : [theirs, mine];
  const order = [...leading];
  let next = 0;
  for (const name of other) {
    if (!order.includes(name)) order.splice(next, 0, name);
    next = order.indexOf(name) + 1;
  }
  return order;
}
