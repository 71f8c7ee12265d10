/** Backups of volumes are archives of GNU tar. */
import type { Readable, Writable } from "node:stream";
import { chunksOf } from "../../lib/chunks.ts";
import { failedPrecondition, invalid } from "../../lib/errors.ts";
import { write } from "../../lib/stream-write.ts";
import { runTool, startTool } from "./tool.ts";

const EXACT = ["--numeric-owner", "--acls", "--xattrs", "--xattrs-include=*"];
/** Some files have changed while they were read. */
const CHANGED = 1;
/** An archive ends with two blocks of zeros. tar does not notice their absence after a cut between two files. */
const END_BYTES = 1024;

/** Other tar implementations lack the options, and BusyBox reports that with the exit code for changed files. */
export async function mustBeGnu(signal: AbortSignal): Promise<void> {
  if ((await runTool(["tar", "--version"], signal, [0, CHANGED])).includes("GNU tar")) return;
  throw failedPrecondition("its tar is not GNU tar: install that there");
}

/**
 * The archive of the directory `path`. `warn` is called for files that changed meanwhile.
 * @param members tar's arguments that select the files
 */
export async function* pack(
  path: string,
  warn: (message: string) => void,
  signal: AbortSignal,
  members: readonly string[] = ["."],
): AsyncIterable<Uint8Array> {
  await mustBeGnu(signal);
  // Without access times and process ids, unchanged files give the same bytes again, which deduplication needs.
  const stable = "--pax-option=exthdr.name=%d/PaxHeaders/%f,delete=atime,delete=ctime";
  const options = ["--format=posix", stable, "--sort=name", "--sparse", "--blocking-factor=128"];
  const tool = startTool(["tar", "-c", ...EXACT, ...options, "-C", path, ...members], signal);
  yield* chunksOf(tool.child.stdout as Readable);
  if ((await tool.ended([0, CHANGED])) === CHANGED) warn(tool.messages());
}

/** Extracts an archive into the empty directory `path`. Throws unless all of it was read and written. */
export async function unpack(path: string, input: Readable, signal: AbortSignal): Promise<void> {
  await mustBeGnu(signal);
  const options = ["--same-permissions", "--delay-directory-restore", "--read-full-records"];
  const tool = startTool(["tar", "-x", ...EXACT, ...options, "-C", path], signal);
  const stdin = tool.child.stdin as Writable;
  let tail = Buffer.alloc(0);
  const feed = async (): Promise<void> => {
    for await (const chunk of input as AsyncIterable<Buffer>) {
      tail = Buffer.concat([tail, chunk.subarray(-END_BYTES)]).subarray(-END_BYTES);
      await write(stdin, chunk, signal);
    }
    stdin.end();
  };
  await Promise.all([feed(), tool.ended()]);
  if (tail.length < END_BYTES || tail.some((byte) => byte !== 0))
    throw invalid("the archive is incomplete: its end is missing");
}
