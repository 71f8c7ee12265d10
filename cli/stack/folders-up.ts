import { join, resolve, sep } from "node:path";

/** Compose also works in a folder below its file. */
export function foldersUpFrom(start: string): readonly string[] {
  const depth = resolve(start).split(sep).filter(Boolean).length;
  return Array.from({ length: depth + 1 }, (_, up) => join(start, "../".repeat(up)));
}
