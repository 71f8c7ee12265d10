import { FILE_NAMES } from "../../contract/compose-file-names.ts";
import { byName } from "../../lib/by-name.ts";

function rankOf(path: string): number {
  if (FILE_NAMES.includes(path)) return 0;
  const isOverride = /\.override\.ya?ml$/.test(path);
  // `shop.yaml` is the base of `shop.prod.yaml`.
  return isOverride ? Infinity : path.split(".").length;
}

/** Uploaded Compose files in the order in which they are merged: the base file first, and an override file last. */
export function inMergeOrder<T extends { readonly path: string }>(
  files: readonly T[],
): readonly T[] {
  return files.toSorted((a, b) => rankOf(a.path) - rankOf(b.path) || byName(a.path, b.path));
}
