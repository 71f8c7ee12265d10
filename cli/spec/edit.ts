import { invalid } from "../../lib/errors.ts";
import { splitPair } from "../../lib/split-pair.ts";
import { toMap } from "../flags/fields.ts";

/** Removes the items that match `isRemoved` and appends `added`, keeping one item for each key. */
export function editByKey<T>(
  items: readonly T[] = [],
  keyOf: (item: T) => string,
  added: readonly T[] = [],
  isRemoved: (item: T) => boolean = () => false,
): readonly T[] {
  const byKey = new Map(
    items.filter((item) => !isRemoved(item)).map((item) => [keyOf(item), item]),
  );
  for (const item of added) byKey.set(keyOf(item), item);
  return [...byKey.values()];
}

/** Like {@link editByKey}, for a flag that removes items by their keys. */
export function editNamed<T>(
  items: readonly T[] | undefined,
  keyOf: (item: T) => string,
  added: readonly T[] | undefined,
  removed: readonly string[] = [],
): readonly T[] {
  return editByKey(items, keyOf, added, (item) => removed.includes(keyOf(item)));
}

/** Edits a list of strings with `--x-add` and `--x-rm`. */
export function editWords(
  items: readonly string[] | undefined,
  added: readonly string[] | undefined,
  removed?: readonly string[],
): readonly string[] {
  return editNamed(items, (item) => item, added, removed);
}

/** Edits a list of `key=value` strings with `--x-add key=value` and `--x-rm key`. */
export function editPairs(
  items: readonly string[] | undefined,
  added: readonly string[] | undefined,
  removed?: readonly string[],
): readonly string[] {
  return editNamed(items, (item) => splitPair(item)[0], added, removed);
}

/** Edits a map with `--x-add key=value` and `--x-rm key`. */
export function editMap(
  map: Readonly<Record<string, string>> | null | undefined,
  added: readonly string[] = [],
  removed: readonly string[] = [],
): Readonly<Record<string, string>> {
  const kept = Object.entries(map ?? {}).filter(([key]) => !removed.includes(key));
  return { ...Object.fromEntries(kept), ...toMap(added) };
}

export interface Capabilities {
  readonly add: readonly string[];
  readonly drop: readonly string[];
}

const ALL = "ALL";

const RESET = "RESET";

/**
 * Applies `--cap-add` and `--cap-drop` by docker's rules: adding a dropped capability removes it from the dropped
 * ones and vice versa, `ALL` replaces all others, and `RESET` clears the list.
 */
export function editCapabilities(
  before: Capabilities,
  added: readonly string[],
  dropped: readonly string[],
): Capabilities {
  const both = added.find((name) => dropped.includes(name) && name !== RESET);
  if (both !== undefined) throw invalid(`${both} cannot be both added and dropped`);
  const start: Capabilities = {
    add: added.includes(RESET) ? [] : before.add,
    drop: dropped.includes(RESET) ? [] : before.drop,
  };
  const plus = added.filter((name) => name !== RESET);
  const minus = dropped.filter((name) => name !== RESET);
  const add = [
    ...start.add.filter((name) => !minus.includes(name)),
    ...plus.filter((name) => !start.drop.includes(name)),
  ];
  const drop = [
    ...start.drop.filter((name) => !plus.includes(name)),
    ...minus.filter((name) => !start.add.includes(name)),
  ];
  return { add: normal(add), drop: normal(drop) };
}

function normal(names: readonly string[]): readonly string[] {
  return names.includes(ALL) ? [ALL] : [...new Set(names)].toSorted();
}
