/**
 * Distinguishes a volume from an earlier one of the same name. The id is the target of a symlink next to the data
 * directory. The link is created atomically, is deleted with the volume, and survives replacing the data or copying the
 * engine's directory to another disk. The engine's `CreatedAt` changes in both of those cases.
 */
import { readlink, symlink } from "node:fs/promises";
import { dirname, join } from "node:path";
import { syncPath } from "../../lib/durable-file.ts";
import { onErrno } from "../../lib/errno.ts";
import { newId } from "../../lib/ids.ts";
import type { Random } from "../../lib/random.ts";

const LINK = "skep-id";

async function readOrCreate(link: string, isEmpty: boolean, random: Random): Promise<string> {
  const id = await readlink(link).catch(onErrno(undefined, "ENOENT"));
  if (id !== undefined) return id;
  await symlink(newId(random), link).catch(onErrno(undefined, "EEXIST"));
  // After a power cut, data without its id would look like a new volume.
  if (!isEmpty) await syncPath(dirname(link));
  return readlink(link);
}

/** The instance ID of the volume with the data directory `path`, assigned on first use. Empty if that fails. */
export async function instanceIdOf(
  path: string,
  isEmpty: boolean,
  random: Random,
): Promise<string> {
  if (path === "") return "";
  return await readOrCreate(join(dirname(path), LINK), isEmpty, random).catch(onErrno(""));
}
