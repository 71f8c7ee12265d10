/** The checksums of a tree's files. They are taken from the archive that tar makes of it, so they cover what a restore gets. */
import { join } from "node:path";
import { membersOf, type Member } from "../../../contract/volume-archive/members.ts";
import { writeChunks } from "../backup-disk.ts";
import { pack } from "../tar.ts";
import { namesOf, type Entry } from "./listing.ts";
import { sortByPath, sortLinks, type Placed } from "./path-order.ts";
import { batchesOf, type List, type Sequence, type Spool } from "./spool.ts";

export const UNREADABLE_IS_MISSING = "--ignore-failed-read";
/** For one run of tar, which remembers the name of each file in case a hard link follows. */
const FILES_AT_ONCE = 10_000;

/** Reads `files` below `root`, in their order. Their list is written to the directory `scratch`. */
export async function* readMembers(
  root: string,
  files: Sequence<Placed>,
  scratch: string,
  signal: AbortSignal,
): AsyncIterable<Member> {
  const list = join(scratch, "to-read");
  if ((await writeChunks(list, namesOf(files))) === 0) return;
  const members = [UNREADABLE_IS_MISSING, "--no-recursion", "--null", "--no-unquote", "-T", list];
  for await (const member of membersOf(pack(root, () => {}, signal, members)))
    if (member) yield member;
}

/** The checksums of those of `files` that can be read, sorted by path. */
export async function sumsOf(
  root: string,
  files: List<Pick<Entry, "path" | "group">>,
  scratch: string,
  spool: Spool,
): Promise<List<Placed & { readonly sum: string }>> {
  // With its names together, a file is read only once.
  async function* names(): AsyncIterable<Placed> {
    let hasLinks = false;
    for await (const { path, group } of files)
      if (group === "") yield { path };
      else hasLinks = true;
    if (hasLinks) for await (const { path } of await sortLinks(files, spool)) yield { path };
  }
  async function* sums(): AsyncIterable<Placed & { readonly sum: string }> {
    for await (const batch of batchesOf(names(), FILES_AT_ONCE)) {
      const known = new Map<string, string>();
      for await (const member of readMembers(root, batch, scratch, spool.signal)) {
        const sum = "sum" in member ? member.sum : (known.get(member.linksTo) ?? "");
        known.set(member.path, sum);
        yield { path: member.path, sum };
      }
    }
  }
  return await sortByPath(sums(), spool);
}
