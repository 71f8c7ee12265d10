/** The checksums of a tree's files. They are taken from the archive that tar makes of it, so they cover what a restore gets. */
import { join } from "node:path";
import { membersOf, type Member } from "../../../contract/volume-archive/members.ts";
import { writeFile } from "../backup-disk.ts";
import { pack } from "../tar.ts";
import { namesOf, type Entry } from "./listing.ts";

export const UNREADABLE_IS_MISSING = "--ignore-failed-read";

/** Reads `files` below `root`, in their order. Their list is written to the directory `scratch`. */
export async function* readMembers(
  root: string,
  files: readonly Pick<Entry, "path">[],
  scratch: string,
  signal: AbortSignal,
): AsyncIterable<Member> {
  if (files.length === 0) return;
  const list = join(scratch, "to-read");
  await writeFile(list, namesOf(files.map(({ path }) => path)));
  const members = [UNREADABLE_IS_MISSING, "--no-recursion", "--null", "--no-unquote", "-T", list];
  for await (const member of membersOf(pack(root, () => {}, signal, members)))
    if (member) yield member;
}

/** The checksums of the files that {@link readMembers} reads, by their paths. */
export async function sumsOf(
  root: string,
  files: readonly Pick<Entry, "path">[],
  scratch: string,
  signal: AbortSignal,
): Promise<ReadonlyMap<string, string>> {
  const sums = new Map<string, string>();
  for await (const member of readMembers(root, files, scratch, signal))
    sums.set(member.path, "sum" in member ? member.sum : (sums.get(member.linksTo) ?? ""));
  return sums;
}
