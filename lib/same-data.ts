import { isTree, type Tree } from "./json-tree.ts";

/**
 * Whether two plain values, byte arrays, lists or objects of those are equal. A missing key equals `undefined`, as it does
 * once stored. For thousands of small objects this takes a fraction of the time of `isDeepStrictEqual`.
 */
export function isSameData(a: unknown, b: unknown): boolean {
  if (a === b) return true;
  if (a instanceof Uint8Array || b instanceof Uint8Array)
    return a instanceof Uint8Array && b instanceof Uint8Array && Buffer.compare(a, b) === 0;
  if (Array.isArray(a) && Array.isArray(b))
    return a.length === b.length && a.every((item, at) => isSameData(item, b[at]));
  return isTree(a) && isTree(b) && hasSameFields(a, b);
}

function hasSameFields(a: Tree, b: Tree): boolean {
  for (const key in a) if (!isSameData(a[key], b[key])) return false;
  for (const key in b) if (b[key] !== undefined && !Object.hasOwn(a, key)) return false;
  return true;
}
