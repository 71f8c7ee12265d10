import type { Labels } from "../../contract/api/types.ts";

/** Implements `{{.Label "key"}}` in templates. A missing label is empty. */
export function labelReader(labels: Labels | null | undefined): (key: unknown) => string {
  return (key) => labels?.[String(key)] ?? "";
}

/** Labels on one line, sorted by key: `a=1,b=2`. */
export function labelText(labels: Labels | null | undefined): string {
  return Object.entries(labels ?? {})
    .toSorted(([a], [b]) => (a < b ? -1 : 1))
    .map(([key, value]) => `${key}=${value}`)
    .join(",");
}
