/** The two ends of an rsync run, which talk through swarmd instead of SSH. */
import { mkdtemp, rm, writeFile } from "node:fs/promises";
import { tmpdir } from "node:os";
import { join } from "node:path";
import { createInterface } from "node:readline";
import type { Duplex, Readable, Writable } from "node:stream";
import { chunksOf } from "../../lib/chunks.ts";
import { isErrnoException } from "../../lib/errno.ts";
import { SwarmError } from "../../lib/errors.ts";
import { runTool, startTool, type Tool } from "./tool.ts";

/** Exit code: files vanished during the copy, which is normal while their task runs. */
export const VANISHED = 24;
/** Exit code: some files were not copied. May be transient while the task runs; the final comparison catches it. */
export const PARTIAL = 23;

/** Owners, modes, times, links, devices, extended attributes, ACLs and holes are kept. Times are compared exactly. */
const EXACT =
  "--archive --hard-links --xattrs --acls --sparse --numeric-ids --modify-window=-1 --delete";

/** How a run finds and treats the files that differ. */
const PASSES = {
  // Only the blocks that have changed are written.
  copy: ["--inplace"],
  compare: ["--checksum", "--dry-run", "--out-format=%i %n"],
  // Writing in place cannot separate files that are no longer hard links of each other.
  repair: ["--checksum"],
} as const;

/** Remote shell command in place of SSH: connects rsync to descriptor 3, and exits when the other side does. */
const TRANSPORT = "sh -c 'exec 4<&0; cat <&4 >&3 & exec cat <&3'";

/**
 * Exports `path` as an rsync daemon module, so that the other node cannot write, or read anything else. As root it uses
 * a chroot, which prevents escapes through symlinks that a running task may create.
 */
function configOf(path: string): string {
  const asRoot =
    process.getuid?.() === 0 ? "use chroot = yes\nuid = 0\ngid = 0" : "use chroot = no";
  return `log file = /dev/null\nreverse lookup = no\n[volume]\npath = ${path}\nread only = yes\nnumeric ids = yes\nmunge symlinks = no\n${asRoot}\n`;
}

/** The messages about files that were rewritten, replaced or removed while they were read. ENODATA is the early end of a file. */
const FROM_CHANGES =
  /^$|: (No data available|No such file or directory|Not a directory|Is a directory|Too many levels of symbolic links) \(\d+\)$|failed verification -- update|(file|directory) has vanished: |^rsync (error|warning): some files/;

/** Calls `onFault` for each message that a change of files does not explain. The tool itself keeps only the last ones. */
function watchMessages({ child }: Tool, onFault: (line: string) => void): void {
  const lines = createInterface(child.stderr as Readable).on("error", () => {});
  lines.on("line", (line) => {
    if (!FROM_CHANGES.test(line)) onFault(line);
  });
}

/**
 * Sends the directory `path`. Reads the receiver's bytes, and yields the bytes to send to it.
 * @param onFailure is called at the end if a file was left out for another reason than that it has changed
 */
export async function* send(
  path: string,
  input: Readable,
  signal: AbortSignal,
  onFailure?: (message: string) => void,
): AsyncIterable<Uint8Array> {
  const directory = await mkdtemp(join(tmpdir(), "skep-rsync-"));
  try {
    const config = join(directory, "rsyncd.conf");
    await writeFile(config, configOf(path));
    const tool = startTool(["rsync", "--server", "--daemon", `--config=${config}`, "."], signal);
    let fault = "";
    watchMessages(tool, (line) => (fault ||= line));
    input.pipe(tool.child.stdin as Writable);
    yield* chunksOf(tool.child.stdout as Readable);
    const isPartial = (await tool.ended([0, VANISHED, PARTIAL])) === PARTIAL;
    if (isPartial && fault !== "") onFailure?.(fault);
  } finally {
    await rm(directory, { recursive: true });
  }
}

/** Runs the receiving rsync, like {@link send}. The caller waits for the end of the tool that is returned. */
export async function* pull(
  path: string,
  options: readonly string[],
  input: Readable,
  signal: AbortSignal,
  onFault?: (line: string) => void,
): AsyncGenerator<Uint8Array, Tool> {
  const transport = ["--no-motd", "--blocking-io", `--rsh=${TRANSPORT}`];
  const command = ["rsync", ...options, ...transport, "source::volume/", `${path}/`];
  const tool = startTool(command, signal, { extraPipes: 1, keepsOutput: true });
  if (onFault) watchMessages(tool, onFault);
  const link = tool.child.stdio[3] as Duplex | null | undefined;
  try {
    if (link) yield* chunksOf(input.pipe(link));
  } catch (error) {
    // rsync exited with unread input. Its exit code is more informative.
    if (!isErrnoException(error, "ECONNRESET", "EPIPE")) throw error;
  }
  return tool;
}

/**
 * Makes the directory `path` equal to the sender's, or compares the two.
 * @throws SwarmError `aborted` if the comparison finds a difference
 */
export async function* receive(
  { path, pass }: { readonly path: string; readonly pass: keyof typeof PASSES },
  input: Readable,
  signal: AbortSignal,
): AsyncIterable<Uint8Array> {
  const tool = yield* pull(path, [...EXACT.split(" "), ...PASSES[pass]], input, signal);
  await tool.ended(pass === "copy" ? [0, VANISHED, PARTIAL] : [0]);
  const [first = ""] = tool.output().split("\n");
  if (first !== "") throw new SwarmError("aborted", `the copy differs from the original: ${first}`);
}

/** Fills the directory `to` from `from`, both on this node, as the basis for {@link receive}. */
export async function copyLocally(from: string, to: string, signal: AbortSignal): Promise<void> {
  await runTool(["rsync", ...EXACT.split(" "), `${from}/`, `${to}/`], signal, [0, PARTIAL]);
  // A later run would not split hard links whose contents already match, but it does create missing links.
  await runTool(["find", to, "-type", "f", "-links", "+1", "-delete"], signal);
}
