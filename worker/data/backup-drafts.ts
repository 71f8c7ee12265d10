/**
 * Drafts: new backups, which are not listed until the leader has verified that their backup set (one backup of all
 * volumes of a replica) is consistent.
 */
import { dirname, join } from "node:path";
import { sha256Hex } from "../../lib/sha256.ts";
import { checked, orElse } from "./backup-directory.ts";
import { lstat, readdir } from "./backup-disk.ts";
import { removeAll } from "./tool.ts";

/** The directory for drafts, and for incremental backups that are being deleted. */
export const UNFINISHED = ".unfinished";
/** A draft that has not changed for this long is deleted, in case its volume is never backed up again. */
const DRAFT_MS_MAX = 7 * 86_400_000;

/** What the name of a draft of backup `id` begins with: a digest of the replica and the volume. */
export function draftPrefixOf(id: string): string {
  return sha256Hex(dirname(checked(id))).slice(0, 16);
}

/**
 * Deletes the drafts of the volume of `id`, old drafts and unfinished deletions. The leader backs up a volume only once
 * at a time, so an existing draft is from a failure.
 */
export async function removeLeftovers(
  root: string,
  id: string,
  nowMs: number,
  signal: AbortSignal,
): Promise<void> {
  const own = draftPrefixOf(id);
  for (const name of await readdir(join(root, UNFINISHED)).catch(orElse([]))) {
    const path = join(root, UNFINISHED, name);
    const changedAtMs = (await lstat(path).catch(orElse(undefined)))?.mtimeMs ?? 0;
    const isOld = nowMs - changedAtMs > DRAFT_MS_MAX;
    if (isOld || name.startsWith(own) || name.startsWith("removed-")) await removeAll(path, signal);
  }
}
