/**
 * Tells a volume from an earlier one of the same name. The id is the target of a symbolic link beside the data directory:
 * that is created in one step, goes when the volume is deleted, and stays when its data is replaced or the engine's
 * directory is copied to another disk. The engine's `CreatedAt` changes in both of those cases.
 */
import { randomUUID } from "node:crypto";
import { readlink, symlink } from "node:fs/promises";
import { dirname, join } from "node:path";
import { syncPath } from "../../lib/durable-file.ts";
import { isErrnoException } from "../../lib/errno.ts";

const LINK = "skep-id";

async function readOrCreate(link: string, isEmpty: boolean): Promise<string> {
  try {
    return await readlink(link);
  } catch (error) {
    if (!isErrnoException(error, "ENOENT")) throw error;
  }
  try {
    await symlink(randomUUID(), link);
  } catch (error) {
    if (!isErrnoException(error, "EEXIST")) throw error;
  }
  // After a power cut, data without its id would look like a new volume.
  if (!isEmpty) await syncPath(dirname(link));
  return readlink(link);
}

/** The id of the volume with the data directory `path`, which gets one if it has none. Empty if that is not possible. */
export async function instanceIdOf(path: string, isEmpty: boolean): Promise<string> {
  if (path === "") return "";
  try {
    return await readOrCreate(join(dirname(path), LINK), isEmpty);
  } catch (error) {
    if (isErrnoException(error)) return "";
    throw error;
  }
}
