/** Backups of volumes are archives of GNU tar. */
import type { Readable, Writable } from "node:stream";
import { joined } from "../../contract/volume-archive/archive.ts";
import { END, TarReader } from "../../contract/volume-archive/tar-blocks.ts";
import { chunksOf } from "../../lib/chunks.ts";
import { failedPrecondition } from "../../lib/errors.ts";
import { write } from "../../lib/stream-write.ts";
import { DeepPaths } from "./deep-paths.ts";
import { feed, runTool, startTool } from "./tool.ts";

const EXACT = ["--numeric-owner", "--acls", "--xattrs", "--xattrs-include=*"];
/** tar's exit code when files have changed while they were read. */
const CHANGED = 1;

/** Other tar implementations lack the options, and BusyBox reports that with the exit code for changed files. */
export async function mustBeGnu(signal: AbortSignal): Promise<void> {
  if ((await runTool(["tar", "--version"], signal, [0, CHANGED])).includes("GNU tar")) return;
  throw failedPrecondition("its tar is not GNU tar: install that there");
}

/**
 * The archive of the directory `path`. `warn` is called for files that changed meanwhile.
 * @param members tar's arguments that select the files
 * @param names tar's input, if `members` has it read a list from `-`
 */
export async function* pack(
  path: string,
  warn: (message: string) => void,
  signal: AbortSignal,
  members: readonly string[] = ["."],
  names: AsyncIterable<Uint8Array> | readonly [] = [],
): AsyncIterable<Uint8Array> {
  await mustBeGnu(signal);
  // Without access times and process ids, unchanged files give the same bytes again, which deduplication needs.
  const stable = "--pax-option=exthdr.name=%d/PaxHeaders/%f,delete=atime,delete=ctime";
  const options = ["--format=posix", stable, "--sort=name", "--sparse", "--blocking-factor=128"];
  const tool = startTool(["tar", "-c", ...EXACT, ...options, "-C", path, ...members], signal);
  feed(tool, names);
  yield* chunksOf(tool.child.stdout as Readable);
  if ((await tool.ended([0, CHANGED])) === CHANGED) warn(tool.messages());
}

/** Extracts an archive into the empty directory `path`. Throws unless all of it was read and written. */
export async function unpack(path: string, input: Readable, signal: AbortSignal): Promise<void> {
  await mustBeGnu(signal);
  const options = ["--same-permissions", "--delay-directory-restore", "--read-full-records"];
  const tool = startTool(["tar", "-x", ...EXACT, ...options, "-C", path], signal);
  const stdin = tool.child.stdin as Writable;
  const deep = new DeepPaths();
  const reader = new TarReader(input);
  // tar does not notice an archive that is truncated between two files, but `TarReader` does.
  async function* members(): AsyncIterable<Uint8Array> {
    yield* reader.members((records, type) => deep.shortened(records, type));
    await reader.skipRest();
    yield END;
  }
  const writeAll = async (): Promise<void> => {
    for await (const chunk of joined(members())) await write(stdin, chunk, signal);
  };
  await Promise.all([writeAll().finally(() => stdin.end()), tool.ended()]);
  await deep.putInPlace(path, signal);
}
