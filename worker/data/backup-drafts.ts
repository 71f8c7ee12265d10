/** Where archives and trees wait, unlisted, until the leader knows that their set is consistent. */
import { dirname, join } from "node:path";
import { sha256Hex } from "../../lib/sha256.ts";
import { checked, orElse } from "./backup-directory.ts";
import { lstat, readdir } from "./backup-disk.ts";
import { removeAll } from "./tool.ts";

/** Has the drafts, and the trees that are being removed. */
export const UNFINISHED = ".unfinished";
/** The draft of a volume that is backed up no more is removed after this time without a change. */
const DRAFT_MS_MAX = 7 * 86_400_000;

/** What the name of a draft of backup `id` begins with: a digest of the replica and the volume. */
export function draftPrefixOf(id: string): string {
  return sha256Hex(dirname(checked(id))).slice(0, 16);
}

/** The leader makes one backup of a volume at a time, so any draft of the volume of `id` was left by a failure. */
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
