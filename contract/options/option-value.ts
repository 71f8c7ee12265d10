import type { Tree } from "../../lib/json-tree.ts";
import type { SkepOption } from "./table.ts";

/** Protobuf does not store default values. */
export const isSet = (value: unknown): boolean =>
  Array.isArray(value) ? value.length > 0 : Boolean(value);

/** The value of an option in `spec`; undefined if it has the default. */
export function optionValue(spec: object | null, { field }: SkepOption): unknown {
  let parent: unknown;
  let value: unknown = field && spec;
  for (const key of field?.split(".") ?? []) {
    // A oneof holds the name of the member that is set.
    parent = typeof value === "string" ? (parent as Tree)[value] : value;
    value = (parent as Tree | null)?.[key];
  }
  return isSet(value) ? value : undefined;
}
