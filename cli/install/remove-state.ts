import { lstatSync, readdirSync, realpathSync, rmSync } from "node:fs";
import path from "node:path";
import { readMounts } from "../../lib/mount-table.ts";

/** The outermost mount points below a directory, whose content belongs to someone else. None below a link. */
export function mountsBelow(directory: string): readonly string[] {
  if (!lstatSync(directory).isDirectory()) return [];
  const real = realpathSync(directory);
  // Read the mount table, because a bind mount cannot be told by its device number.
  const below = [...new Set(readMounts().map(({ point }) => point))].filter((point) =>
    isBelow(point, real),
  );
  return below
    .filter((point) => !below.some((other) => isBelow(point, other)))
    .map((point) => path.join(directory, path.relative(real, point)));
}

/**
 * Removes a directory, except for {@link mountsBelow} it and the directories that lead to them. If it is a mount point
 * itself, it is emptied.
 */
export function removeState(directory: string): void {
  const mounts = mountsBelow(directory);
  const remove = (file: string): void => {
    if (mounts.some((point) => isBelow(point, file))) empty(file);
    else if (!mounts.includes(file)) rmSync(file, { recursive: true });
  };
  const empty = (parent: string): void => {
    for (const name of readdirSync(parent)) remove(path.join(parent, name));
  };
  if (
    lstatSync(directory).isDirectory() &&
    readMounts().some(({ point }) => point === realpathSync(directory))
  )
    empty(directory);
  else remove(directory);
}

function isBelow(file: string, directory: string): boolean {
  return file.startsWith(`${directory}/`);
}
