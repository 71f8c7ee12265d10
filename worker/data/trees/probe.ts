/** Tests whether a node can send or store incremental backups. If it cannot, the error code is `unimplemented`. */
import { join } from "node:path";
import { Readable } from "node:stream";
import { membersOf } from "../../../contract/volume-archive/members.ts";
import { END, paxMember, tarMember } from "../../../contract/volume-archive/tar-blocks.ts";
import { isErrnoException } from "../../../lib/errno.ts";
import { isSwarmError, messageOf, SwarmError } from "../../../lib/errors.ts";
import { link, lstat, mkdir, symlink, writeFile } from "../backup-disk.ts";
import { unpack } from "../tar.ts";
import { runTool } from "../tool.ts";
import { pathIn } from "./listing.ts";
import { firstIn, Spool } from "./spool.ts";
import { sumsOf } from "./sums.ts";

/**
 * A test file with everything that a file system may fail to preserve: an owner, nanoseconds, an extended attribute and
 * an odd name.
 */
const NAME = "a:\xff\n";
const RECORDS = {
  path: `./${NAME}`,
  uid: "12345",
  gid: "12345",
  mtime: "1000000000.123456789",
  "SCHILY.xattr.user.skep": "probe",
};

export async function mustHaveTools(signal: AbortSignal): Promise<void> {
  const needs = [
    ["rsync 3.2.5 or later", ["rsync", "--trust-sender", "--version"]],
    ["GNU find", ["find", "/", "-maxdepth", "0", "-ignore_readdir_race", "-printf", "%C@"]],
  ] as const;
  for (const [what, command] of needs)
    await runTool(command, signal).catch((cause: unknown) => {
      signal.throwIfAborted();
      throw new SwarmError("unimplemented", `${what} is not installed`, { cause });
    });
}

/** Returns what the file system of `dir` does not preserve; empty if it preserves everything. */
async function lackOf(dir: string, signal: AbortSignal): Promise<string> {
  const records = Object.entries(RECORDS).map(
    ([key, text]) => [key, Buffer.from(text, "latin1")] as const,
  );
  const file = tarMember("file", "0", Buffer.from("probe"));
  const archive = [paxMember(new Map(records)), file, END];
  await unpack(dir, Readable.from(archive), signal);
  await using spool = new Spool(signal);
  const files = await spool.keep([{ path: NAME, group: "" }]);
  const sum = (await firstIn(await sumsOf(dir, files, dir, spool)))?.sum;
  for await (const member of membersOf(Readable.from(archive)))
    if (member && "sum" in member && member.sum !== sum)
      return "owners, modes, exact times or extended attributes";
  await symlink("target", join(dir, "symlink"));
  await link(pathIn(dir, NAME), join(dir, "link"));
  await writeFile(join(dir, "LINK"), "", { flag: "wx" });
  const [first, second] = await Promise.all([lstat(pathIn(dir, NAME)), lstat(join(dir, "link"))]);
  return first.ino === second.ino && second.nlink === 2 ? "" : "hard links";
}

/** Throws unless the file system preserves all metadata of files. The test runs in `dir`, which it creates. */
export async function mustHoldTrees(dir: string, signal: AbortSignal): Promise<void> {
  if (process.getuid?.() !== 0)
    throw new SwarmError(
      "unimplemented",
      "its swarmd is not root, and cannot keep the owners of files",
    );
  await mkdir(dir);
  const lack = await lackOf(dir, signal).catch((error: unknown) => {
    signal.throwIfAborted();
    if (isSwarmError(error, "exhausted") || isErrnoException(error, "ENOSPC")) throw error;
    return `every kind of file (${messageOf(error)})`;
  });
  if (lack !== "")
    throw new SwarmError("unimplemented", `its backup directory does not keep ${lack}`);
}
