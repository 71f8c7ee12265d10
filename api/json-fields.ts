import { isDeepStrictEqual } from "node:util";
import { isTree } from "../lib/json-tree.ts";
import { isNamed } from "./json-object.ts";
import { some, type Json } from "./translate/common.ts";

/**
 * Where a field is in a JSON object, as in `Limits.Pids`. `Mounts[Target]` means every element of the list `Mounts`;
 * elements with the same `Target` correspond to each other.
 */
export type FieldPath = string;

/** The field `name` of `value`; keys match in any case, as in Go's decoder. */
function field(value: unknown, name: string): unknown {
  if (!isTree(value)) return undefined;
  const found = Object.keys(value).findLast((key) => isNamed(key, name));
  return found === undefined ? undefined : (value[found] ?? undefined);
}

type Lost = () => void;

function replace(value: unknown, steps: readonly string[], source: unknown, lost: Lost): unknown {
  if (!isTree(value)) return value;
  const [step = "", ...rest] = steps;
  const [, name = "", key] = /^(\w+)(?:\[(\w+)\])?$/.exec(step) ?? [];
  const own = field(value, name);
  const others = field(source, name);
  if (own === undefined && rest.length > 0) return value;
  const kept = Object.entries(value).filter(([other]) => !isNamed(other, name));
  if (rest.length === 0) {
    // An empty object can be a choice, as in `Mode: {"GlobalJob": {}}`.
    const isGiven = isTree(own) || some(own) !== undefined;
    if (isGiven && !isDeepStrictEqual(own, others)) lost();
    return Object.fromEntries(others === undefined ? kept : [...kept, [name, others]]);
  }
  const inner = key ? replaceEach(own, key, rest, others, lost) : replace(own, rest, others, lost);
  return Object.fromEntries([...kept, [name, inner]]);
}

/** Replaces in each element of `list`, from the first element of `sources` that has the same `key`. */
function replaceEach(
  list: unknown,
  key: string,
  steps: readonly string[],
  sources: unknown,
  lost: Lost,
): unknown {
  if (!Array.isArray(list)) return list;
  const all: readonly unknown[] = Array.isArray(sources) ? sources : [];
  const byKey = new Map(all.toReversed().map((source) => [field(source, key), source]));
  return list.map((item) => replace(item, steps, byKey.get(field(item, key)), lost));
}

/**
 * Returns `value` with the fields at `paths` as they are in `source`, or without them if `source` has none. Objects
 * that `value` lacks are not added. `lost` is called with each path whose value is discarded.
 */
export function withFieldsOf(
  source: unknown,
  value: Json,
  paths: readonly FieldPath[],
  lost: (path: FieldPath) => void = () => {},
): Json {
  return paths.reduce(
    (result, path) => replace(result, path.split("."), source, () => lost(path)) as Json,
    value,
  );
}
