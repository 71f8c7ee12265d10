import type { Tree } from "../../lib/json-tree.ts";
import type { SkepOption } from "./table.ts";

/** Protobuf does not store default values. */
export const isSet = (value: unknown): boolean =>
  Array.isArray(value) ? value.length > 0 : Boolean(value);

/** A cache for `pathOf`, because listing services needs the path of every option for each service. */
const paths = new Map<string, readonly string[]>();

/** The names in an option's `field`. */
export function pathOf(field: string): readonly string[] {
  let path = paths.get(field);
  if (!path) paths.set(field, (path = field === "" ? [] : field.split(".")));
  return path;
}

/** The value of an option in `spec`; undefined if it has the default. */
export function optionValue(spec: object | null, { field }: SkepOption): unknown {
  if (field === undefined) return undefined;
  let parent: unknown;
  let value: unknown = spec;
  for (const key of pathOf(field)) {
    // A oneof holds the name of the member that is set.
    parent = typeof value === "string" ? (parent as Tree)[value] : value;
    value = (parent as Tree | null)?.[key];
  }
  return isSet(value) ? value : undefined;
}
