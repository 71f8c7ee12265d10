import { join, resolve, sep } from "node:path";

/** `start` and all its parent folders, in which Compose looks for its file. */
export function foldersUpFrom(start: string): readonly string[] {
  const depth = resolve(start).split(sep).filter(Boolean).length;
  return Array.from({ length: depth + 1 }, (_, up) => join(start, "../".repeat(up)));
}
