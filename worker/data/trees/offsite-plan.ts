/**
 * Plans restic's backup of an incremental backup: which change detection misses no change, and which files restic then
 * reads. Changes nothing. All lists are sorted by path.
 */
import type { Head } from "../../../contract/offsite/tree-copy.ts";
import type { Detection } from "../../../programs/restic.ts";
import { KeyTable } from "./key-table.ts";
import { looksSame, nameOf, type Entry } from "./listing.ts";
import { Cursor, firstLinks, type Placed } from "./path-order.ts";
import { filtered, firstIn, mapped, picked, type List, type Spool, type Spooled } from "./spool.ts";
import { distinct, Totals } from "./totals.ts";

/** restic reads holes, and each hard link of a file, in full. It may read at most `bytes` plus `times` the size on disk. */
const READ_MAX = { bytes: 2 ** 30, times: 4 };
/** The years 1 to 9999. restic changes other times, and would read such a file again and again. */
const SECONDS = { min: -62_135_596_800, max: 253_402_300_799 };

export type PlannedFile = Omit<Head, "head" | "parts">;

export interface OffsitePlan {
  readonly detection: Detection;
  readonly files: List<PlannedFile>;
  /**
   * The files to verify, because restic reads them or the parent snapshot lacks their tar headers. All their hard links
   * are included.
   */
  readonly fresh: List<Entry>;
}

/** The totals of the regular files, counting each hard link separately as restic does. */
export function contentOf(index: List<Entry>): Promise<Totals> {
  return Totals.of(filtered(index, ({ type }) => type === "f"));
}

/** Why the backup should go off-site as an archive instead; empty if it need not. */
export async function obstacleIn(index: List<Entry>): Promise<string> {
  const { bytes } = await Totals.of(distinct(index));
  if ((await contentOf(index)).size > READ_MAX.bytes + READ_MAX.times * bytes)
    return "it consists mostly of holes or hard links, which restic would read in full";
  const odd = await firstIn(
    filtered(index, ({ mtime }) => Number(mtime) < SECONDS.min || Number(mtime) > SECONDS.max),
  );
  return odd ? `restic cannot store the time of ${nameOf(odd.path)}` : "";
}

/**
 * Finds the changed files by checksum, and chooses restic's cheapest change detection that finds them all. So a parent
 * snapshot from another backup node works too. An equal inode number does not prove a file unchanged, since the numbers
 * are reused.
 * @param inodes the present inode of each path
 * @param parent the files of the parent snapshot; empty if there is none
 */
export async function planOffsite(
  index: List<Entry>,
  inodes: List<Placed & { readonly inode: string }>,
  parent: Spooled<PlannedFile>,
  spool: Spool,
): Promise<OffsitePlan> {
  const links = await firstLinks(index, spool);
  async function* compared(): AsyncIterable<{
    entry: Entry;
    file: PlannedFile;
    old?: PlannedFile | undefined;
  }> {
    const [firsts, found, olds] = [new Cursor(links), new Cursor(inodes), new Cursor(parent)];
    for await (const entry of index) {
      const { path, type, size, mtime, sum = "" } = entry;
      const first = (await firsts.find(path))?.first.path;
      const inode = (await found.find(path))?.inode ?? "";
      const file = {
        path,
        type,
        size,
        mtime,
        sum,
        inode,
        linksTo: first === path ? undefined : first,
      };
      yield { entry, file, old: await olds.find(path) };
    }
  }
  let detection: Detection = parent.length === 0 ? "none" : "times";
  for await (const { entry, file, old } of compared()) {
    if (detection === "none") break;
    const isDisguised =
      entry.type === "f" && old && old.sum !== entry.sum && looksSame(entry, { ...entry, ...old });
    if (isDisguised) detection = old.inode === file.inode ? "none" : "inodes";
  }
  // The files to verify, by the path of each one's first hard link.
  const freshFiles = new KeyTable();
  const rows = await spool.keep(
    mapped(compared(), ({ entry, file, old }) => {
      const isRead = detection === "none" || (detection === "inodes" && old?.inode !== file.inode);
      if (isRead || old?.sum !== file.sum || old.linksTo !== file.linksTo)
        freshFiles.set(file.linksTo ?? file.path);
      return { entry, file };
    }),
  );
  const fresh = await spool.keep(
    picked(rows, ({ entry, file }) =>
      freshFiles.has(file.linksTo ?? file.path) ? entry : undefined,
    ),
  );
  return { detection, files: picked(rows, ({ file }) => file), fresh };
}
