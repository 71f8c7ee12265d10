import type { Budget } from "./budget.ts";
import type { Place } from "./problems.ts";

/** The value of a plain scalar, as Docker's tools read it. */
export type Plain = string | number | boolean | null;

export interface Scalar {
  readonly kind: "scalar";
  /** The text as it was written, without its quotes. */
  readonly text: string;
  /** Equal to `text` for quoted scalars and for the values of variables. */
  readonly value: Plain;
  readonly at: Place;
  readonly tag?: MergeTag;
}

export interface List {
  readonly kind: "list";
  readonly items: readonly Value[];
  readonly at: Place;
  readonly tag?: MergeTag;
}

export interface Mapping {
  readonly kind: "mapping";
  readonly entries: ReadonlyMap<string, Entry>;
  readonly at: Place;
  readonly tag?: MergeTag;
}

/** How a value takes part in a merge: `!reset` removes the value of earlier files, `!override` replaces it. */
export type MergeTag = "reset" | "override";

export interface Entry {
  /** The position of the key. */
  readonly at: Place;
  readonly value: Value;
}

/** A value of a YAML file, with its position. */
export type Value = Scalar | List | Mapping;

export const listOf = (value: Value | undefined): readonly Value[] =>
  value?.kind === "list" ? value.items : value ? [value] : [];

export function textOf(value: Value): string {
  return value.kind === "scalar" ? value.text : "";
}

export function childOf(value: Value | undefined, key: string): Value | undefined {
  return value?.kind === "mapping" ? value.entries.get(key)?.value : undefined;
}

export function fieldOf(value: Value | undefined, key: string): string | undefined {
  const field = childOf(value, key);
  return field && textOf(field);
}

/** Counts one more use of `value`, and returns it. */
export function counted<T extends Value>(value: T, budget: Budget, at: Place): T {
  budget.spend(1, value.kind === "scalar" ? value.text.length : 0, at);
  if (value.kind === "list") for (const item of value.items) counted(item, budget, at);
  if (value.kind === "mapping")
    for (const [key, entry] of value.entries) {
      budget.spend(0, key.length, at);
      counted(entry.value, budget, at);
    }
  return value;
}
