import { fstatSync } from "node:fs";
import { copyFile, stat, truncate } from "node:fs/promises";
import { isErrnoException } from "./errno.ts";

/** Size at which the log file is rotated. */
export const LOG_FILE_BYTES_MAX = 16 * 1024 * 1024;

export const LOG_FILE_CHECK_MS = 60_000;

/**
 * Bounds the file to which a detached process appends its log: a large one is copied to `PATH.1` and emptied. It cannot
 * be renamed, because it stays open. Does nothing unless `path` is the file behind the descriptor `fd`.
 */
export async function rotateLogFile(path: string, fd: number): Promise<void> {
  try {
    const own = fstatSync(fd);
    const file = await stat(path);
    if (own.ino !== file.ino || own.dev !== file.dev || file.size < LOG_FILE_BYTES_MAX) return;
    await copyFile(path, `${path}.1`);
    await truncate(path);
  } catch (error) {
    // There is no such file, or no room for the copy: the next check tries again.
    if (!isErrnoException(error)) throw error;
  }
}
