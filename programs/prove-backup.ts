import { constants, setPriority } from "node:os";
import { Readable, type Writable } from "node:stream";
import { pipeline } from "node:stream/promises";
import type { BackupSummary } from "../contract/backup-summary.ts";
import { isErrnoException } from "../lib/errno.ts";
import { invalid } from "../lib/errors.ts";
import { startProgram } from "../lib/run-program.ts";

/**
 * Verifies a backup by restoring it in memory, in a separate process of low priority, so that this process needs
 * neither the memory nor the time.
 * @param swarmd the swarmd program and its first arguments
 * @param backup unencrypted
 * @throws SwarmError `invalid` when it cannot be restored, with the reason
 */
export async function proveBackup(
  swarmd: readonly string[],
  backup: AsyncIterable<Uint8Array>,
  signal: AbortSignal,
): Promise<BackupSummary> {
  signal.throwIfAborted();
  let out = "";
  const command = [...swarmd, "verify-backup"];
  const { child, messages, exit } = startProgram(command, { signal }, (text) => (out += text));
  try {
    if (child.pid !== undefined) setPriority(child.pid, constants.priority.PRIORITY_LOW);
    await pipeline(Readable.from(backup), child.stdin as Writable).catch((error: unknown) => {
      // The process stops reading when it finds an error.
      if (!isErrnoException(error, "EPIPE", "ECONNRESET")) throw error;
    });
    if ((await exit) === 0) return JSON.parse(out) as BackupSummary;
    const reason = messages().replace(/^swarmd: /, "");
    throw invalid(reason || "the backup could not be verified: swarmd was terminated");
  } finally {
    child.kill();
  }
}
