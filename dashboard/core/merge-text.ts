/** Compares and merges texts by lines. */

/** Begins lines that both sides of a merge have changed. */
export const CONFLICT_START = "<<<<<<< your draft";

/** Size of the table of a comparison. Beyond it, everything between the first and the last difference is one change. */
const CELLS_MAX = 4_000_000;

type Lines = readonly string[];

/** `lines` replace the original lines from `from` up to `to`, which is excluded. */
export interface Hunk {
  readonly from: number;
  readonly to: number;
  readonly lines: Lines;
}

export const splitLines = (text: string): Lines => text.split(/\r?\n/);

/** The changes from `before` to `after`, by their longest common subsequence. */
export function hunksOf(before: Lines, after: Lines): readonly Hunk[] {
  const shorter = Math.min(before.length, after.length);
  let head = 0;
  let tail = 0;
  while (head < shorter && before[head] === after[head]) head++;
  while (head + tail < shorter && before.at(-1 - tail) === after.at(-1 - tail)) tail++;
  const a = before.slice(head, before.length - tail);
  const b = after.slice(head, after.length - tail);
  if (a.length * b.length > CELLS_MAX) return [{ from: head, to: head + a.length, lines: b }];
  const table = new Uint16Array((a.length + 1) * (b.length + 1));
  const common = (i: number, j: number): number => table[i * (b.length + 1) + j] ?? 0;
  for (let i = a.length - 1; i >= 0; i--)
    for (let j = b.length - 1; j >= 0; j--)
      table[i * (b.length + 1) + j] =
        a[i] === b[j] ? common(i + 1, j + 1) + 1 : Math.max(common(i + 1, j), common(i, j + 1));
  const hunks: Hunk[] = [];
  for (let i = 0, j = 0; i < a.length || j < b.length; i++, j++) {
    const from = i;
    const first = j;
    while (a[i] !== b[j])
      if (i < a.length && (j === b.length || common(i + 1, j) >= common(i, j + 1))) i++;
      else j++;
    if (i > from || j > first)
      hunks.push({ from: head + from, to: head + i, lines: b.slice(first, j) });
  }
  return hunks;
}

function patched(base: Lines, hunks: readonly Hunk[], from: number, to: number): Lines {
  const changed = hunks.flatMap((hunk, at) => [
    ...base.slice(hunks[at - 1]?.to ?? from, hunk.from),
    ...hunk.lines,
  ]);
  return [...changed, ...base.slice(hunks.at(-1)?.to ?? from, to)];
}

/** `base` with the changes of both sides. Where they overlap, both versions appear between markers, as in Git. */
export function mergeText(base: string, mine: string, theirs: string): string {
  const lines = splitLines(base);
  const own = new Set(hunksOf(lines, splitLines(mine)));
  const all = [...own, ...hunksOf(lines, splitLines(theirs))].toSorted((a, b) => a.from - b.from);
  const groups: { readonly from: number; to: number; readonly hunks: Hunk[] }[] = [];
  for (const hunk of all) {
    const last = groups.at(-1);
    if (last && (hunk.from < last.to || hunk.from === last.from)) {
      last.hunks.push(hunk);
      last.to = Math.max(last.to, hunk.to);
    } else groups.push({ from: hunk.from, to: hunk.to, hunks: [hunk] });
  }
  const merged = groups.map(({ from, to, hunks }): Hunk => {
    if (hunks.length === 1) return { from, to, lines: patched(lines, hunks, from, to) };
    const side = (isOwn: boolean): Lines =>
      patched(
        lines,
        hunks.filter((hunk) => own.has(hunk) === isOwn),
        from,
        to,
      );
    const a = side(true);
    const b = side(false);
    const both = [CONFLICT_START, ...a, "=======", ...b, ">>>>>>> deployed"];
    return { from, to, lines: a.join("\n") === b.join("\n") ? a : both };
  });
  return patched(lines, merged, 0, lines.length).join("\n");
}
