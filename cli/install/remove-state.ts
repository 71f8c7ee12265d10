import { lstatSync, readdirSync, readFileSync, realpathSync, rmSync } from "node:fs";
import path from "node:path";

/** The mount points of this process. A bind mount cannot be told by its device number. */
function mountPoints(): readonly string[] {
  const lines = readFileSync("/proc/self/mountinfo", "utf8").trimEnd().split("\n");
  return lines.map((line) =>
    (line.split(" ")[4] ?? "").replace(/\\([0-7]{3})/g, (_, code: string) =>
      String.fromCharCode(Number.parseInt(code, 8)),
    ),
  );
}

/** The outermost mount points below a directory, whose content belongs to someone else. None below a link. */
export function mountsBelow(directory: string): readonly string[] {
  if (!lstatSync(directory).isDirectory()) return [];
  const real = realpathSync(directory);
  const below = [...new Set(mountPoints())].filter((point) => isBelow(point, real));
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
  if (lstatSync(directory).isDirectory() && mountPoints().includes(realpathSync(directory)))
    empty(directory);
  else remove(directory);
}

function isBelow(file: string, directory: string): boolean {
  return file.startsWith(`${directory}/`);
}
