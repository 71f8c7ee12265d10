/** Variables and labels, edited as lines of `KEY=value`. */
import { invalid } from "../../lib/errors.ts";

export type Pairs = ReadonlyMap<string, string>;

export interface PairChanges {
  readonly set: readonly (readonly [string, string])[];
  readonly removed: readonly string[];
}

/** The key and value of `KEY=value`. */
export function pairOf(entry: string): readonly [string, string] {
  const [key = ""] = entry.split("=", 1);
  return [key, entry.slice(key.length + 1)];
}

/** The pairs that fit on one line. Others are not editable and stay unchanged. */
export function editable(pairs: Iterable<readonly [string, string]>): Pairs {
  return new Map([...pairs].filter((pair) => !/[\r\n]/.test(pair.join())));
}

export function linesText(pairs: Pairs): string {
  return [...pairs].map((pair) => pair.join("=")).join("\n");
}

/** Reads such lines. Throws `invalid` for one without `=`. */
export function readPairs(text: string): Pairs {
  const lines = text.split(/\r?\n/).filter((line) => line.trim() !== "");
  const wrong = lines.find((line) => !/^\s*[^=\s][^=]*=/.test(line));
  if (wrong !== undefined) throw invalid(`"${wrong}" is not of the form KEY=value`);
  return new Map(lines.map(pairOf).map(([key, value]) => [key.trim(), value]));
}

/** How the lines in `text` differ from `before`. */
export function changesOf(before: Pairs, text: string): PairChanges {
  const after = readPairs(text);
  return {
    set: [...after].filter(([key, value]) => before.get(key) !== value),
    removed: [...before.keys()].filter((key) => !after.has(key)),
  };
}

/**
 * Applies changes to `KEY=value` entries, which others may have changed meanwhile. The rest keep their text and order.
 */
export function changedEntries(
  entries: readonly string[],
  { set, removed }: PairChanges,
): readonly string[] {
  const values = new Map(set);
  const keys = new Set(entries.map((entry) => pairOf(entry)[0]));
  const kept = entries.flatMap((entry) => {
    const [key] = pairOf(entry);
    if (removed.includes(key)) return [];
    return [values.has(key) ? `${key}=${values.get(key)}` : entry];
  });
  return [...kept, ...set.filter(([key]) => !keys.has(key)).map((pair) => pair.join("="))];
}
