/** Runs of rsync that copy only the files in a list. */
import { newId } from "../../../lib/ids.ts";
import { systemRandom } from "../../../lib/random.ts";
import { startTool } from "../tool.ts";
import { namesOf, type Entry } from "./listing.ts";

/** rsync would copy all entries of `.`. It copies just the root for any name below it, even for one that is missing. */
const BELOW_ROOT = `.skep-${newId(systemRandom)}`;

/** A directory is copied without its entries. Hard links are made later, and so are not asked for. */
const EXACT = "--archive --no-recursive --xattrs --xattrs --acls --numeric-ids --modify-window=-1";
/** Without `--trust-sender`, each name is compared with the whole list. The target is always empty, or has only directories. */
const LISTED = "--from0 --ignore-missing-args --trust-sender";

/** @param list the file with the {@link listFor} the files */
export function optionsFor(files: readonly Entry[], list: string): readonly string[] {
  // Looking for holes is slow, and makes some where the original has none.
  const hasHoles = files.some(({ type, size, usedBytes }) => type === "f" && usedBytes < size);
  const sparse = hasHoles ? ["--sparse"] : [];
  return [...EXACT.split(" "), ...LISTED.split(" "), ...sparse, `--files-from=${list}`];
}

export function listFor(files: readonly Entry[]): Buffer {
  return namesOf(files.map(({ path }) => path || BELOW_ROOT));
}

/** Copies `files` and the directories above them, on this node. */
export async function copyNamed(
  files: readonly Entry[],
  { from, to }: { readonly from: string; readonly to: string },
  signal: AbortSignal,
): Promise<void> {
  const command = ["rsync", ...optionsFor(files, "-"), `${from}/`, `${to}/`];
  const tool = startTool(command, signal, { keepsOutput: true });
  tool.child.stdin?.end(listFor(files));
  await tool.ended();
}
